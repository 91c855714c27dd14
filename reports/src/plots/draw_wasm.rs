//! A stub for `draw` in WebAssembly, where `plotters` would need the browser's fonts. The
//! playground draws its own plots.

use super::sheet::{Font, Sheet};

pub(super) const fn svg(_: &Sheet, _name: &str, _title: &str) -> String {
    String::new()
}

pub(super) const fn untitled(_: &Sheet, _svg: &str) -> String {
    String::new()
}

pub(super) const fn png(_: &Sheet, _name: &str, _scale: u32) -> Vec<u8> {
    Vec::new()
}

pub(crate) const fn text_width(_text: &str, _font: Font) -> f64 {
    0.0
}
