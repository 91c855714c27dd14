//! Draws a sheet as SVG or PNG, with the two backends of `plotters`.
//!
//! SVG keeps text as text, in Helvetica, Arial or the reader's own sans-serif font. Positions come
//! from the embedded font, which is wide, so these fit as well. The PNG is drawn at twice its size
//! and averaged, which smooths edges.

use std::sync::Once;

use plotters::{
    backend::{BitMapBackend, SVGBackend},
    coord::Shift,
    drawing::{DrawingArea, DrawingAreaErrorKind, IntoDrawingArea},
    element::{DashedPathElement, PathElement, Polygon, Rectangle, Text},
    style::{
        Color, FontStyle, FontTransform, IntoFont, RGBColor, ShapeStyle, register_font,
        text_anchor::{HPos, Pos, VPos},
    },
};
use plotters_backend::DrawingBackend;
use wavetank_sim_core::sanitize::{sanitize_line, sanitize_plain};

use super::{
    png::encode,
    sheet::{Anchor, FONT_HEIGHT, Font, Mark, PAPER, Rgb, SVG_SCALE, Sheet},
    signature,
};

/// The sheet as an SVG document that fills the width it is given.
pub(super) fn svg(sheet: &Sheet, name: &str, title: &str) -> String {
    let (width, height) = size(sheet, SVG_SCALE);
    let mut raw = String::new();
    {
        let root = SVGBackend::with_string(&mut raw, (width, height)).into_drawing_area();
        let metrics = FontMetrics { scale: SVG_SCALE, plotters_size: 1.24, baseline_shift: 0.0 };
        draw(sheet, &root, &metrics).expect("drawing into memory works");
        root.present().expect("drawing into memory works");
    }
    let body = raw.split_once('\n').map_or("", |(_, body)| body);
    let label = sanitize_line(title).replace('&', "&amp;").replace('"', "&quot;");
    let label = label.replace('<', "&lt;").replace('>', "&gt;");
    // The body contains user-provided names.
    let body = sanitize_plain(body)
        .replace(" font-family=\"sans-serif\"", "")
        .replace(" opacity=\"1\"", "")
        .replace("\n</text>", "</text>");
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" role=\"img\" \
         aria-label=\"{label}\" data-by=\"{}\" font-family=\"Helvetica, Arial, sans-serif\" \
         stroke-linejoin=\"round\">\n{body}",
        signature(name)
    )
}

/// Crops the title from the SVG, for an HTML report that has its own heading.
pub(super) fn untitled(sheet: &Sheet, svg: &str) -> String {
    let (width, height) = size(sheet, SVG_SCALE);
    let top = (sheet.title_end * SVG_SCALE) as u32;
    let view = |top, height| format!("viewBox=\"0 {top} {width} {height}\"");
    svg.replacen(&view(0, height), &view(top, height - top), 1)
}

/// The sheet as a PNG with `scale` pixels per unit.
pub(super) fn png(sheet: &Sheet, name: &str, scale: u32) -> Vec<u8> {
    let scale = scale.clamp(1, 8);
    let (width, height) = size(sheet, f64::from(scale));
    let (double_width, double_height) = (width * 2, height * 2);
    let mut supersampled = vec![255; (double_width * double_height * 3) as usize];
    {
        let root = BitMapBackend::with_buffer(&mut supersampled, (double_width, double_height))
            .into_drawing_area();
        let scale = f64::from(scale) * 2.0;
        let metrics = FontMetrics { scale, plotters_size: FONT_HEIGHT, baseline_shift: 0.12 };
        draw(sheet, &root, &metrics).expect("drawing into memory works");
        root.present().expect("drawing into memory works");
    }
    encode(width, height, &downsample(&supersampled, double_width as usize), &signature(name))
}

fn size(sheet: &Sheet, scale: f64) -> (u32, u32) {
    ((sheet.width * scale).ceil() as u32, (sheet.height * scale).ceil() as u32)
}

/// Averages blocks of two by two pixels.
fn downsample(supersampled: &[u8], supersampled_width: usize) -> Vec<u8> {
    let row = supersampled_width * 3;
    let mut out = Vec::with_capacity(supersampled.len() / 4);
    for pair in supersampled.chunks_exact(row * 2) {
        let (upper, lower) = pair.split_at(row);
        for (u, l) in upper.chunks_exact(6).zip(lower.chunks_exact(6)) {
            for c in 0..3 {
                let sum =
                    u16::from(u[c]) + u16::from(u[c + 3]) + u16::from(l[c]) + u16::from(l[c + 3]);
                out.push(((sum + 2) / 4) as u8);
            }
        }
    }
    out
}

type DrawResult<DB> = Result<(), DrawingAreaErrorKind<<DB as DrawingBackend>::ErrorType>>;

/// How a backend measures and places text.
struct FontMetrics {
    /// Pixels per unit.
    scale: f64,
    /// The size to pass to `plotters` for a font of size 1 in this backend.
    plotters_size: f64,
    /// The downward correction for vertically centered text, as a fraction of the font size.
    baseline_shift: f64,
}

fn draw<DB: DrawingBackend>(
    sheet: &Sheet,
    root: &DrawingArea<DB, Shift>,
    metrics: &FontMetrics,
) -> DrawResult<DB> {
    let FontMetrics { scale, plotters_size, baseline_shift } = *metrics;
    register_fonts();
    root.fill(&color(PAPER))?;
    let pixel = |(x, y): (f64, f64)| ((x * scale).round() as i32, (y * scale).round() as i32);
    let length = |l: f64| ((l * scale).round() as u32).max(1);
    for mark in &sheet.marks {
        match mark {
            Mark::Path { points, stroke } => {
                let style: ShapeStyle = color(stroke.color).stroke_width(length(stroke.width));
                let points: Vec<_> = points.iter().map(|p| pixel(*p)).collect();
                match stroke.dash {
                    None => root.draw(&PathElement::new(points, style))?,
                    Some((on, off)) => {
                        root.draw(&DashedPathElement::new(points, length(on), length(off), style))?;
                    }
                }
            }
            Mark::Area { points, color: fill } => {
                let points: Vec<_> = points.iter().map(|p| pixel(*p)).collect();
                root.draw(&Polygon::new(points, color(*fill).filled()))?;
            }
            Mark::Rect { from, to, color: fill } => {
                root.draw(&Rectangle::new([pixel(*from), pixel(*to)], color(*fill).filled()))?;
            }
            Mark::Text(label) => {
                let weight = if label.font.bold { FontStyle::Bold } else { FontStyle::Normal };
                let across = match label.anchor {
                    Anchor::Start => HPos::Left,
                    Anchor::Middle => HPos::Center,
                    Anchor::End => HPos::Right,
                };
                let size = label.font.size * scale * plotters_size;
                let font = ("sans-serif", size, weight).into_font();
                let style = font.color(&color(label.color)).pos(Pos::new(across, VPos::Center));
                root.draw(&Text::new(
                    label.text.as_str(),
                    pixel((label.at.0, label.at.1 + baseline_shift * label.font.size)),
                    style,
                ))?;
            }
        }
    }
    Ok(())
}

const fn color(Rgb(red, green, blue): Rgb) -> RGBColor {
    RGBColor(red, green, blue)
}

/// Registers the embedded font as `sans-serif`. All layout uses its metrics.
fn register_fonts() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let regular = include_bytes!("../../assets/DejaVuSans-subset.ttf");
        let bold = include_bytes!("../../assets/DejaVuSans-Bold-subset.ttf");
        let ok = register_font("sans-serif", FontStyle::Normal, regular).is_ok()
            && register_font("sans-serif", FontStyle::Bold, bold).is_ok();
        assert!(ok, "the embedded fonts are valid");
    });
}

/// Width of a text in units.
pub(crate) fn text_width(text: &str, font: Font) -> f64 {
    register_fonts();
    // Measure at a large size, because the result is rounded to whole pixels.
    let style = if font.bold { FontStyle::Bold } else { FontStyle::Normal };
    let font = ("sans-serif", font.size * 100.0 * FONT_HEIGHT, style)
        .into_font()
        .transform(FontTransform::None);
    font.box_size(text).map_or(0.0, |(width, _)| f64::from(width) / 100.0)
}
