//! Exports a plot's axes, series and tooltips as JSON in SVG coordinates. The HTML report uses them
//! to show the values under the pointer.

use serde_json::{Value, json};

use super::{
    sheet::{Frame, Rgb, SVG_SCALE, Sheet},
    ticks::Axis,
};

/// The JSON of a sheet.
pub(super) fn json(sheet: &Sheet) -> String {
    let series = sheet.series.iter().map(|(Rgb(red, green, blue), words)| {
        json!([format!("#{red:02X}{green:02X}{blue:02X}"), words])
    });
    let frames: Vec<Value> = sheet.frames.iter().map(frame).collect();
    let scaled = |(x, y): (f64, f64)| [x, y].map(|at| (at * SVG_SCALE).round());
    let tooltips = sheet.tooltips.iter().map(|([from, to], words)| {
        let ([left, top], [right, bottom]) = (scaled(*from), scaled(*to));
        json!([left, right, top, bottom, words])
    });
    let (series, tooltips) = (series.collect::<Vec<_>>(), tooltips.collect::<Vec<_>>());
    json!({ "frames": frames, "series": series, "hints": tooltips }).to_string()
}

fn frame(Frame { panel, x, y }: &Frame) -> Value {
    let scaled = |at: f64| (at * SVG_SCALE).round();
    let across = |at| scaled(panel.at_x(at));
    let up = |at| scaled(panel.at(0.0, at).1);
    let edges = [panel.left, panel.right, panel.top, panel.bottom].map(scaled);
    json!({
        "box": edges,
        "x": axis(&panel.x, across),
        "y": axis(&panel.y, up),
        "x_title": x,
        "y_title": y,
    })
}

/// Serializes an axis: whether it is logarithmic, and each tick's position, label and value.
fn axis(axis: &Axis, place: impl Fn(f64) -> f64) -> Value {
    let number = |at: f64| if axis.log { libm::exp(at) } else { at };
    let ticks = axis.ticks.iter().map(|(at, label)| json!([place(*at), label, number(*at)]));
    json!({ "log": axis.log, "ticks": ticks.collect::<Vec<_>>() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_tick_has_a_position_a_label_and_a_value() {
        let ticks = vec![(0.0, "1ms".to_owned()), (2.0, "7ms".to_owned())];
        let linear = Axis { low: 0.0, high: 2.0, ticks, log: false };
        let place = |at: f64| 10.0 * at;
        assert_eq!(
            axis(&linear, place),
            json!({ "log": false, "ticks": [[0.0, "1ms", 0.0], [20.0, "7ms", 2.0]] })
        );
        let number = axis(&Axis { log: true, ..linear }, place)["ticks"][1][2].as_f64();
        assert_eq!(number, Some(libm::exp(2.0)));
    }
}
