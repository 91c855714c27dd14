//! A plot as a list of marks on a sheet, before it is written as SVG or PNG.
//!
//! Lengths are in units; a sheet is `WIDTH` units wide, about a phone's width, so that type of 12
//! units stays legible there. The two backends differ only in how many pixels a unit has. Text is
//! measured with the embedded font, so that the system's fonts have no effect.

pub(crate) use super::draw::text_width;
use super::{marker::Marker, ticks::Axis};
use crate::terminal::lines::words_with;

/// Width of a new sheet, in units.
pub(crate) const WIDTH: f64 = 400.0;
/// Coordinates of the SVG per unit: backends round to whole coordinates, and this makes the
/// rounding small.
pub(crate) const SVG_SCALE: f64 = 4.0;
/// Size of ordinary text.
pub(crate) const TEXT: f64 = 12.0;
/// Height of a line, as a multiple of the size of its text.
const LINE_HEIGHT: f64 = 1.3;
/// Free space at the edges.
pub(crate) const EDGE: f64 = 10.0;
/// The lines of annotations.
pub(crate) const ANNOTATION_LINE: Stroke = Stroke::dashed(SECONDARY, 1.0, 1.5, 2.5);
/// Height of the embedded font from ascender to descender, as a multiple of its size.
pub(crate) const FONT_HEIGHT: f64 = 1.164;

/// Red, green and blue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rgb(pub u8, pub u8, pub u8);

/// Text and axes.
pub const INK: Rgb = Rgb(0x1F, 0x24, 0x2B);
/// Secondary text.
pub(crate) const SECONDARY: Rgb = Rgb(0x55, 0x5E, 0x6A);
/// Grid lines.
pub(crate) const GRID: Rgb = Rgb(0xDF, 0xE3, 0xE8);
/// The background.
pub(crate) const PAPER: Rgb = Rgb(0xFF, 0xFF, 0xFF);
// The Okabe-Ito palette, which is safe for color blindness.
pub(crate) const BLUE: Rgb = Rgb(0x00, 0x72, 0xB2);
pub(crate) const SKY: Rgb = Rgb(0x56, 0xB4, 0xE9);
pub(crate) const ORANGE: Rgb = Rgb(0xE6, 0x9F, 0x00);
pub(crate) const VERMILION: Rgb = Rgb(0xD5, 0x5E, 0x00);
pub(crate) const YELLOW: Rgb = Rgb(0xF0, 0xE4, 0x42);
pub(crate) const GREEN: Rgb = Rgb(0x00, 0x9E, 0x73);
pub(crate) const PURPLE: Rgb = Rgb(0xCC, 0x79, 0xA7);
/// The colors for a series of lines, in order.
pub const COLORS: [Rgb; 6] = [BLUE, VERMILION, GREEN, PURPLE, ORANGE, SKY];

/// Horizontal place of a text relative to its point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Anchor {
    Start,
    Middle,
    End,
}

/// A stroke.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Stroke {
    pub(crate) color: Rgb,
    pub(crate) width: f64,
    /// Lengths of dash and gap.
    pub(crate) dash: Option<(f64, f64)>,
}

impl Stroke {
    /// A solid stroke.
    pub const fn solid(color: Rgb, width: f64) -> Self {
        Self { color, width, dash: None }
    }

    /// A stroke with dashes of length `on` and gaps of length `off`.
    pub const fn dashed(color: Rgb, width: f64, on: f64, off: f64) -> Self {
        Self { color, width, dash: Some((on, off)) }
    }
}

/// A size of text, and whether it is bold.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Font {
    pub(crate) size: f64,
    pub(crate) bold: bool,
}

impl Font {
    /// Ordinary text.
    pub(crate) const TEXT: Self = Self::regular(TEXT);
    const TITLE: Self = Self { size: 15.0, bold: true };

    pub(crate) const fn regular(size: f64) -> Self {
        Self { size, bold: false }
    }
}

/// A piece of text, centered vertically on its point.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Label {
    pub(crate) at: (f64, f64),
    pub(crate) text: String,
    pub(crate) font: Font,
    pub(crate) color: Rgb,
    pub(crate) anchor: Anchor,
}

/// One mark, in the order of drawing.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Mark {
    Path { points: Vec<(f64, f64)>, stroke: Stroke },
    Area { points: Vec<(f64, f64)>, color: Rgb },
    Rect { from: (f64, f64), to: (f64, f64), color: Rgb },
    Text(Label),
}

/// The symbol next to a legend label.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Swatch {
    /// A line.
    Line(Stroke),
    /// A line in the middle of a band.
    Band(Stroke, Rgb),
    /// A bar of this fraction of the row's height.
    Bar(Rgb, f64),
    /// A marker, on a line where there is one.
    Marked(Option<Stroke>, Marker),
    /// A field of slanted lines.
    Hatched,
}

impl Swatch {
    /// Returns the color of the series, if it has one.
    const fn color(&self) -> Option<Rgb> {
        match self {
            Self::Line(stroke) | Self::Band(stroke, _) | Self::Marked(Some(stroke), _) => {
                Some(stroke.color)
            }
            Self::Bar(color, _) => Some(*color),
            Self::Marked(None, _) | Self::Hatched => None,
        }
    }
}

/// A plot under construction.
#[derive(Clone, Debug, PartialEq)]
pub struct Sheet {
    /// The width. Only diagrams change it; panels always fit [`WIDTH`].
    pub(crate) width: f64,
    pub(crate) height: f64,
    /// Where the title ends, from the top.
    pub(crate) title_end: f64,
    pub(crate) marks: Vec<Mark>,
    /// Panels on whose axes values can be read.
    pub(crate) frames: Vec<Frame>,
    /// The colors of the legend, with their labels.
    pub(crate) series: Vec<(Rgb, String)>,
    /// Tooltips for the HTML report, each with two corners of its hover area.
    pub(crate) tooltips: Vec<([(f64, f64); 2], String)>,
}

/// A panel with the titles of its axes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Frame {
    pub(crate) panel: Panel,
    pub(crate) x: String,
    pub(crate) y: String,
}

/// A rectangle with two axes.
#[derive(Clone, Debug, PartialEq)]
pub struct Panel {
    pub(crate) left: f64,
    pub(crate) right: f64,
    pub(crate) top: f64,
    pub(crate) bottom: f64,
    pub(crate) x: Axis,
    pub(crate) y: Axis,
}

/// Times that are marked on the horizontal axis.
pub struct Annotations<'a> {
    /// The times in ascending order, each with its label.
    pub(crate) named: &'a [(f64, String)],
    /// Whether to draw the labels as well as the lines.
    pub(crate) shows_words: bool,
}

impl Annotations<'_> {
    /// No annotations.
    pub const NONE: Self = Self { named: &[], shows_words: false };
}

/// Returns the width of the widest text, or 0 if there is none.
pub(crate) fn widest(texts: impl IntoIterator<Item = impl AsRef<str>>, font: Font) -> f64 {
    texts.into_iter().map(|text| text_width(text.as_ref(), font)).fold(0.0, f64::max)
}

/// The left end of panels with these vertical axes, so that panels one above the other line up.
pub fn left_margin<'a>(axes: impl IntoIterator<Item = &'a Axis>) -> f64 {
    let labels = axes.into_iter().flat_map(|a| &a.ticks);
    EDGE + 6.0 + widest(labels.map(|tick| &tick.1), Font::TEXT)
}

impl Panel {
    /// The point of a pair of values.
    pub fn at(&self, x: f64, y: f64) -> (f64, f64) {
        (self.at_x(x), self.bottom - self.y.share(y) * (self.bottom - self.top))
    }

    /// The horizontal place of a value.
    pub(crate) fn at_x(&self, x: f64) -> f64 {
        self.left + self.x.share(x) * (self.right - self.left)
    }
}

impl Sheet {
    /// An empty sheet; its height grows with what is put on it.
    #[expect(clippy::new_without_default, reason = "one constructor is enough")]
    pub fn new() -> Self {
        Self {
            width: WIDTH,
            height: EDGE,
            title_end: 0.0,
            marks: Vec::new(),
            frames: Vec::new(),
            series: Vec::new(),
            tooltips: Vec::new(),
        }
    }

    /// Puts title, subtitle and legend at the top; what follows goes below `height`.
    pub fn header(&mut self, title: &str, subtitle: &str, legend: &[(Swatch, String)]) {
        for line in wrap(title, Font::TITLE, self.width - 2.0 * EDGE) {
            self.row(&line, Font::TITLE, INK);
        }
        self.title_end = self.height;
        for line in wrap(subtitle, Font::TEXT, self.width - 2.0 * EDGE) {
            self.row(&line, Font::TEXT, SECONDARY);
        }
        self.height += 3.0;
        let series =
            legend.iter().filter_map(|(swatch, words)| Some((swatch.color()?, words.clone())));
        self.series = series.collect();
        self.legend(legend);
    }

    fn row(&mut self, text: &str, font: Font, color: Rgb) {
        let height = font.size * LINE_HEIGHT;
        let at = (EDGE, self.height + height / 2.0);
        let anchor = Anchor::Start;
        self.marks.push(Mark::Text(Label { at, text: text.into(), font, color, anchor }));
        self.height += height;
    }

    fn legend(&mut self, legend: &[(Swatch, String)]) {
        const SWATCH_WIDTH: f64 = 24.0;
        let mut x = EDGE;
        let row = TEXT * 1.5;
        for (swatch, words) in legend {
            let width = SWATCH_WIDTH + 5.0 + text_width(words, Font::TEXT);
            if x > EDGE && x + width > self.width - EDGE {
                x = EDGE;
                self.height += row;
            }
            let y = self.height + row / 2.0;
            let line = |stroke| Mark::Path { points: vec![(x, y), (x + SWATCH_WIDTH, y)], stroke };
            match *swatch {
                Swatch::Line(stroke) => self.marks.push(line(stroke)),
                Swatch::Band(stroke, color) => {
                    self.bar((x, y - 6.0), (x + SWATCH_WIDTH, y + 6.0), color);
                    self.marks.push(line(stroke));
                }
                Swatch::Bar(color, share) => {
                    self.bar((x, y - 6.0 * share), (x + SWATCH_WIDTH, y + 6.0 * share), color);
                }
                Swatch::Marked(stroke, marker) => {
                    self.marks.extend(stroke.map(line));
                    self.marker((x + SWATCH_WIDTH / 2.0, y), marker);
                }
                Swatch::Hatched => self.hatch((x, y - 6.0), (x + SWATCH_WIDTH, y + 6.0)),
            }
            self.text((x + SWATCH_WIDTH + 5.0, y), words, Anchor::Start, INK);
            x += width + 14.0;
        }
        if !legend.is_empty() {
            self.height += row + 5.0;
        }
    }

    /// Adds a panel below the existing content, with its y-axis title, annotations, grid, ticks and
    /// optional x-axis title. `left` comes from [`left_margin`].
    pub fn panel(
        &mut self,
        left: f64,
        (x, x_title): (Axis, Option<&str>),
        (y, y_title): (Axis, &str),
        annotations: &Annotations,
        panel_height: f64,
    ) -> Panel {
        for line in wrap(y_title, Font::TEXT, WIDTH - 2.0 * EDGE) {
            self.row(&line, Font::TEXT, SECONDARY);
        }
        self.height += 8.0;
        let mut panel = Panel {
            left,
            right: WIDTH - EDGE - 8.0,
            top: self.height,
            bottom: self.height + panel_height,
            x,
            y,
        };
        self.annotate(&mut panel, annotations);
        for (value, label) in &panel.y.ticks {
            let y = panel.at(panel.x.low, *value).1;
            self.line(vec![(panel.left, y), (panel.right, y)], Stroke::solid(GRID, 0.75));
            self.text((panel.left - 6.0, y), label, Anchor::End, INK);
        }
        self.height = panel.bottom;
        self.x_axis(&panel, x_title);
        let (x, y) = (x_title.unwrap_or_default().to_owned(), y_title.to_owned());
        self.frames.push(Frame { panel: panel.clone(), x, y });
        panel
    }

    /// Draws a dotted line for each annotation, with its label above the panel. Labels that do not
    /// fit in three rows are omitted.
    fn annotate(&mut self, panel: &mut Panel, annotations: &Annotations) {
        let row = TEXT * 1.25;
        let mut ends = [f64::NEG_INFINITY; 3];
        let mut placed = Vec::new();
        for (at, words) in annotations.named {
            let x = panel.at_x(*at);
            let half = text_width(words, Font::TEXT) / 2.0;
            let middle = x.clamp(EDGE + half, WIDTH - EDGE - half);
            let free = ends.iter_mut().enumerate().find(|(_, end)| **end + 6.0 < middle - half);
            if let Some((i, end)) = free {
                *end = middle + half;
                placed.push((i, x, middle, words.as_str()));
            }
        }
        let rows = placed.iter().map(|p| p.0 + 1).max().unwrap_or(0);
        let lift = if annotations.shows_words { row * rows as f64 } else { 0.0 };
        panel.top += lift;
        panel.bottom += lift;
        for (at, _) in annotations.named {
            let x = panel.at_x(*at);
            self.line(vec![(x, panel.top), (x, panel.bottom)], ANNOTATION_LINE);
        }
        if annotations.shows_words {
            for (i, x, middle, words) in placed {
                let y = panel.top - 3.0 - row * (i as f64 + 0.5);
                self.line(vec![(x, y + TEXT * 0.55), (x, panel.top)], ANNOTATION_LINE);
                self.text((middle, y), words, Anchor::Middle, INK);
            }
        }
    }

    /// The horizontal axis of a panel: ticks, their labels where they have room, and the title.
    pub(crate) fn x_axis(&mut self, panel: &Panel, title: Option<&str>) {
        self.line(
            vec![(panel.left, panel.bottom), (panel.right, panel.bottom)],
            Stroke::solid(INK, 1.0),
        );
        for (value, label) in &panel.x.ticks {
            let x = panel.at_x(*value);
            self.line(vec![(x, panel.bottom), (x, panel.bottom + 4.0)], Stroke::solid(INK, 1.0));
            if title.is_some() {
                self.text((x, panel.bottom + 5.0 + TEXT / 2.0), label, Anchor::Middle, INK);
            }
        }
        self.height = panel.bottom + 10.0;
        if let Some(title) = title {
            let middle = f64::midpoint(panel.left, panel.right);
            self.text((middle, panel.bottom + 5.0 + TEXT * 1.95), title, Anchor::Middle, SECONDARY);
            self.height = panel.bottom + 5.0 + TEXT * 2.6 + EDGE;
        }
    }

    /// A line.
    pub fn line(&mut self, points: Vec<(f64, f64)>, stroke: Stroke) {
        self.marks.push(Mark::Path { points, stroke });
    }

    /// A filled polygon.
    pub(crate) fn area(&mut self, points: Vec<(f64, f64)>, color: Rgb) {
        self.marks.push(Mark::Area { points, color });
    }

    /// A filled rectangle.
    pub(crate) fn bar(&mut self, from: (f64, f64), to: (f64, f64), color: Rgb) {
        self.marks.push(Mark::Rect { from, to, color });
    }

    /// Ordinary text, centered vertically on its point.
    pub(crate) fn text(&mut self, at: (f64, f64), text: &str, anchor: Anchor, color: Rgb) {
        self.sized_text(at, text, TEXT, anchor, color);
    }

    /// Text of any size.
    pub(crate) fn sized_text(
        &mut self,
        at: (f64, f64),
        text: &str,
        size: f64,
        anchor: Anchor,
        color: Rgb,
    ) {
        let font = Font::regular(size);
        self.marks.push(Mark::Text(Label { at, text: text.into(), font, color, anchor }));
    }
}

/// Blends a color with the background, keeping the fraction `share` of the color. Unlike opacity,
/// this looks the same in both backends.
pub(crate) fn tint(color: Rgb, share: f64) -> Rgb {
    let mix = |c: u8| (f64::from(c) * share + 255.0 * (1.0 - share)).round() as u8;
    Rgb(mix(color.0), mix(color.1), mix(color.2))
}

/// Breaks a text into lines that fit.
pub(crate) fn wrap(text: &str, font: Font, width: f64) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in words(text) {
        let word = word.as_str();
        if let Some(line) = lines.last_mut() {
            let longer = format!("{line} {word}");
            if text_width(&longer, font) <= width {
                *line = longer;
                continue;
            }
        }
        lines.push(shorten(word, font, width));
    }
    lines
}

/// Splits text into words, keeping each number with its unit.
fn words(text: &str) -> Vec<String> {
    const UNITS: [&str; 4] = ["B/s", "kB/s", "MB/s", "GB/s"];
    words_with(text, |word| UNITS.contains(&word.trim_end_matches(['.', ',', ';', ':'])))
}

/// Shortens a text that does not fit by an ellipsis in its middle, since the names of nodes differ
/// at their ends.
pub(crate) fn shorten(text: &str, font: Font, width: f64) -> String {
    let chars: Vec<char> = text.chars().collect();
    let mut short = text.to_string();
    let mut keep = chars.len();
    while keep > 2 && text_width(&short, font) > width {
        keep -= 1;
        let head: String = chars[..keep.div_ceil(2)].iter().collect();
        let tail: String = chars[chars.len() - keep / 2..].iter().collect();
        short = format!("{head}…{tail}");
    }
    short
}
