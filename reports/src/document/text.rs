//! Renders a document as terminal text, to be printed before the summary.

use super::{Block, Document, Visibility};
use crate::terminal::{TextPage, style};

/// The maximum number of table rows. The report files contain the rest.
const MAX_ROWS: usize = 60;

impl TextPage {
    /// Writes the sections that the terminal summary does not cover, followed by the provenance.
    pub fn document(&mut self, document: &Document) {
        let is_shown = |visibility| {
            matches!(visibility, Visibility::Everywhere | Visibility::Folded | Visibility::TextOnly)
        };
        for section in document.sections.iter().filter(|section| is_shown(section.visibility)) {
            let indent = if section.title.is_empty() { 0 } else { 2 };
            if indent > 0 {
                self.heading(&section.title.to_uppercase());
            } else if !self.out.is_empty() {
                self.line("");
            }
            for block in &section.blocks {
                match block {
                    Block::Text(text) => self.paragraph(indent, style::NONE, text),
                    Block::Notes(notes) => {
                        for note in notes {
                            self.paragraph(2, style::FAINT, note);
                        }
                    }
                    Block::Table(table) => {
                        let table = table.clone().at_most(MAX_ROWS);
                        self.out += &table.text(self.width, self.color);
                        if table.more > 0 {
                            self.line(&format!("  and {} more in {}", table.more, document.file));
                        }
                    }
                    Block::Code(_, text) => text.lines().for_each(|l| self.line(&format!("  {l}"))),
                }
            }
        }
        let origin = document.origin.iter().map(|(name, value)| format!("{name} {value}"));
        self.line("");
        self.paragraph(0, style::FAINT, &origin.collect::<Vec<_>>().join(" · "));
        self.line("");
    }
}
