//! Several lines on common axes, linear or logarithmic: for plots that no report of a scenario has,
//! such as cost against size.

use super::{
    Plot,
    sheet::{
        Annotations, BLUE, GREEN, INK, ORANGE, PURPLE, Rgb, SKY, Sheet, Stroke, Swatch, VERMILION,
        left_margin,
    },
    ticks::Axis,
};

/// An axis from its first tick to its last.
#[derive(Clone, Debug, PartialEq)]
pub struct LabelledAxis {
    /// What it shows, with its unit.
    pub title: String,
    /// Values and their labels, ascending; of a logarithmic axis above 0.
    pub ticks: Vec<(f64, String)>,
    /// Whether it is logarithmic.
    pub log: bool,
}

/// A line.
#[derive(Clone, Debug, PartialEq)]
pub struct Line {
    /// Its words in the legend. If empty, the line is Serf's closed formula for the line before it:
    /// dashed, in the same colour.
    pub words: String,
    /// Points, ascending.
    pub points: Vec<(f64, f64)>,
}

/// A plot of lines.
#[derive(Clone, Debug, PartialEq)]
pub struct Lines {
    /// File name without extension.
    pub name: String,
    /// What it shows.
    pub title: String,
    /// Below the title.
    pub subtitle: String,
    /// Horizontal.
    pub x: LabelledAxis,
    /// Vertical.
    pub y: LabelledAxis,
    /// The lines.
    pub lines: Vec<Line>,
}

const COLORS: [Rgb; 6] = [BLUE, VERMILION, GREEN, PURPLE, ORANGE, SKY];

impl LabelledAxis {
    fn at(&self, value: f64) -> f64 {
        if self.log { libm::log(value.max(1e-12)) } else { value }
    }

    fn axis(&self) -> Axis {
        let ticks: Vec<_> =
            self.ticks.iter().map(|(v, label)| (self.at(*v), label.clone())).collect();
        let end = |tick: Option<&(f64, String)>| tick.map_or(0.0, |t| t.0);
        Axis {
            low: end(ticks.first()),
            high: end(ticks.last()).max(end(ticks.first()) + 1e-9),
            ticks,
            log: self.log,
        }
    }
}

impl Lines {
    /// Draws the plot.
    pub fn plot(&self) -> Plot {
        let mut strokes = Vec::new();
        let mut color = 0;
        for line in &self.lines {
            if line.words.is_empty() {
                strokes.push(Stroke::dashed(COLORS[(color + 5) % 6], 1.5, 6.0, 4.0));
            } else {
                strokes.push(Stroke::solid(COLORS[color % 6], 2.0));
                color += 1;
            }
        }
        let named = self.lines.iter().zip(&strokes).filter(|(line, _)| !line.words.is_empty());
        let mut legend: Vec<_> =
            named.map(|(line, stroke)| (Swatch::Line(*stroke), line.words.clone())).collect();
        if self.lines.iter().any(|line| line.words.is_empty()) {
            legend.push((
                Swatch::Line(Stroke::dashed(INK, 1.5, 6.0, 4.0)),
                "Serf's closed formula".into(),
            ));
        }
        let mut sheet = Sheet::new();
        sheet.header(&self.title, &self.subtitle, &legend);
        let (x, y) = (self.x.axis(), self.y.axis());
        let left = left_margin([&y]);
        let panel = sheet.panel(
            left,
            (x, Some(&self.x.title)),
            (y, &self.y.title),
            &Annotations::NONE,
            200.0,
        );
        for (line, stroke) in self.lines.iter().zip(&strokes) {
            let points = line.points.iter().map(|(x, y)| panel.at(self.x.at(*x), self.y.at(*y)));
            sheet.line(points.collect(), *stroke);
        }
        Plot::new(self.name.clone(), self.title.clone(), "", sheet)
    }
}
