//! A general-purpose line plot with linear or logarithmic axes, such as cost against cluster size.

use wavetank::reports::plots::{
    Plot,
    sheet::{Annotations, COLORS, INK, Sheet, Stroke, Swatch, left_margin},
    ticks::Axis,
};

/// An axis from its first tick to its last.
#[derive(Clone, Debug, PartialEq)]
pub struct LabelledAxis {
    /// The axis title, including the unit.
    pub title: String,
    /// Tick values and labels in ascending order. Values on a logarithmic axis must be positive.
    pub ticks: Vec<(f64, String)>,
    /// Whether the axis is logarithmic.
    pub log: bool,
}

/// A line.
#[derive(Clone, Debug, PartialEq)]
pub struct Line {
    /// The legend label. An empty label marks Serf's convergence formula for the previous line,
    /// drawn dashed in the same color.
    pub words: String,
    /// Points, ascending.
    pub points: Vec<(f64, f64)>,
}

/// A plot of lines.
#[derive(Clone, Debug, PartialEq)]
pub struct Lines {
    /// File name without extension.
    pub name: String,
    /// The title.
    pub title: String,
    /// The subtitle.
    pub subtitle: String,
    /// The x-axis.
    pub x: LabelledAxis,
    /// The y-axis.
    pub y: LabelledAxis,
    /// The lines.
    pub lines: Vec<Line>,
}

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
            legend
                .push((Swatch::Line(Stroke::dashed(INK, 1.5, 6.0, 4.0)), "Serf's formula".into()));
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
