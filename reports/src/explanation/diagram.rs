//! Draws a chain of events as a sequence diagram.

use super::Explanation;

impl Explanation {
    /// Renders the chain of events as a sequence diagram in SVG.
    pub fn svg(&self) -> String {
        String::new()
    }
}
