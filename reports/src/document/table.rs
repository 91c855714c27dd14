//! Tables that can be rendered as text, Markdown or HTML.

use serde::Serialize;
use wavetank_sim_core::outcome::Unit;

use crate::{
    stats::Interval,
    terminal::{
        TextPage, Tone,
        lines::{columns, without_controls, wrap},
        style,
    },
    units::human_with_interval,
};

/// The minimum number of terminal columns left for numbers next to the row labels.
const MIN_NUMBERS_WIDTH: usize = 24;

/// A cell.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Cell {
    /// The text. A value can be followed by its interval in parentheses.
    pub text: String,
    /// The tone, which determines the color.
    pub tone: Tone,
    /// The sort key, or `None` to sort by text.
    pub value: Option<f64>,
    /// Additional detail, for formats that can show it.
    pub help: String,
}

impl From<String> for Cell {
    fn from(text: String) -> Self {
        Self { text, ..Self::default() }
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl Cell {
    /// Creates a text cell with a tone.
    pub fn new(text: impl Into<String>, tone: Tone) -> Self {
        Self { text: text.into(), tone, ..Self::default() }
    }

    /// Creates a numeric cell from its display text and sort key.
    pub fn number(text: impl Into<String>, value: f64) -> Self {
        Self { text: text.into(), value: Some(value.min(f64::MAX)), ..Self::default() }
    }

    /// Creates a cell for a value and its interval. An infinite value is shown as `never`.
    pub fn estimate(value: f64, interval: Interval<f64>, unit: Unit) -> Self {
        let finite = Some(value).filter(|value| value.is_finite());
        Self::number(human_with_interval(finite, interval, unit), value)
    }

    /// Creates a cell with a check mark or a cross, or an empty cell for `None`.
    pub fn passed(passed: Option<bool>) -> Self {
        match passed {
            Some(true) => Self::new("✓", Tone::Good),
            Some(false) => Self::new("✗", Tone::Bad),
            None => Self::default(),
        }
    }

    /// Sets the cell's help text.
    #[must_use]
    pub fn help(self, help: impl Into<String>) -> Self {
        Self { help: help.into(), ..self }
    }
}

/// Splits `12.3 (11.8..13.0)s` into the value with its unit and the interval.
pub(super) fn split_interval(text: &str) -> Option<(String, &str)> {
    let (value, rest) = text.split_once(" (")?;
    let (interval, unit) = rest.split_once(')')?;
    Some((format!("{value}{unit}"), interval))
}

/// A table.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Table {
    /// The column headings. A leading `>` marks a numeric column, and a newline starts a second
    /// line.
    pub head: Vec<String>,
    /// The rows.
    pub rows: Vec<Vec<Cell>>,
    /// The number of omitted rows.
    pub more: u64,
}

impl Table {
    /// Creates a table from headings and rows.
    pub fn new(head: &[&str], rows: impl IntoIterator<Item = Vec<Cell>>) -> Self {
        let head = head.iter().map(|head| (*head).to_owned()).collect();
        Self { head, rows: rows.into_iter().collect(), more: 0 }
    }

    /// Adds rows to a table whose first column holds the titles of its sections.
    pub fn add_section(&mut self, title: &str, rows: impl IntoIterator<Item = Vec<Cell>>) {
        for (i, row) in rows.into_iter().enumerate() {
            self.rows.push([vec![if i == 0 { title } else { "" }.into()], row].concat());
        }
    }

    /// Truncates the table to `rows` rows.
    #[must_use]
    pub fn at_most(mut self, rows: usize) -> Self {
        self.more += self.rows.len().saturating_sub(rows) as u64;
        self.rows.truncate(rows);
        self
    }

    pub(super) fn is_numeric(&self, column: usize) -> bool {
        self.head[column].starts_with('>')
    }

    /// Returns the number of label columns: those before the first numeric column. They are
    /// repeated in every column group.
    fn label_columns(&self) -> usize {
        (0..self.head.len()).find(|i| self.is_numeric(*i)).unwrap_or(self.head.len())
    }

    /// Returns whether all columns fit in `width`.
    pub fn fits(&self, width: usize) -> bool {
        self.widths().iter().map(|w| w + 2).sum::<usize>() <= width
    }

    /// Renders the table as text, indented by two and at most `width` columns wide.
    ///
    /// If the table is too wide, intervals are dropped first, and then numeric columns move to
    /// additional groups below. Text in the last column is wrapped.
    pub fn text(&self, width: usize, color: bool) -> String {
        let mut table = self.clone();
        for cell in table.rows.iter_mut().flatten() {
            cell.text = without_controls(&cell.text);
        }
        if !table.fits(width) {
            for i in (0..table.head.len()).filter(|i| self.is_numeric(*i)) {
                for row in &mut table.rows {
                    if let Some((value, _)) = split_interval(&row[i].text) {
                        row[i].text = value;
                    }
                }
            }
        }
        let label_columns = table.label_columns();
        let names: usize = table.widths()[..label_columns].iter().map(|w| w + 2).sum();
        let mut below = TextPage::plain(width);
        if (2..table.head.len()).contains(&label_columns) && names + MIN_NUMBERS_WIDTH > width {
            // The labels are too long, so number the rows and list the labels below.
            let heads: Vec<String> = table.head.splice(..label_columns, [String::new()]).collect();
            for (i, row) in table.rows.iter_mut().enumerate() {
                let number = (i + 1).to_string();
                let named: Vec<String> = row
                    .splice(..label_columns, [Cell::from(format!("#{number}"))])
                    .zip(&heads)
                    .map(|(cell, head)| format!("{head} {}", cell.text).trim().to_owned())
                    .filter(|named| !named.is_empty() && *named != number)
                    .collect();
                below.paragraph(2, style::NONE, &format!("#{number}: {}", named.join(", ")));
            }
        }
        table.column_groups_as_text(width, color) + &below.out
    }

    fn column_groups_as_text(&self, width: usize, color: bool) -> String {
        let widths = self.widths();
        let mut page = TextPage::new(width, color);
        // The narrowest width with the same number of groups spreads the columns evenly.
        let count = self.column_groups(&widths, width).len();
        let fits = |narrower: &usize| self.column_groups(&widths, *narrower).len() == count;
        let even = if count == 1 { width } else { (width / 2..width).find(fits).unwrap_or(width) };
        for (i, group) in self.column_groups(&widths, even).into_iter().enumerate() {
            if i > 0 {
                page.line("");
            }
            for line in 0..2 {
                let head = |head: &String| {
                    Cell::from(head.trim_start_matches('>').lines().nth(line).unwrap_or_default())
                };
                let head: Vec<Cell> = self.head.iter().map(head).collect();
                if head.iter().any(|cell| !cell.text.is_empty()) {
                    let text = self.line(&head, &group, &widths, &TextPage::plain(width));
                    page.line(&page.style(style::FAINT, &text));
                }
            }
            for row in &self.rows {
                page.line(&self.line(row, &group, &widths, &page));
            }
        }
        page.out
    }

    fn widths(&self) -> Vec<usize> {
        let width = |i: usize| {
            let head = self.head[i].trim_start_matches('>').lines().map(columns).max();
            // A label that has a line to itself may extend over the other columns.
            let is_alone = |row: &[Cell]| {
                i == 0 && row.len() > 1 && row[1..].iter().all(|cell| cell.text.is_empty())
            };
            let rows = self.rows.iter().filter(|row| !is_alone(row));
            let cells = rows.map(|row| columns(&row[i].text)).max();
            head.max(cells).unwrap_or(0)
        };
        (0..self.head.len()).map(width).collect()
    }

    /// Splits the columns into groups that each fit in `width`.
    fn column_groups(&self, widths: &[usize], width: usize) -> Vec<Vec<usize>> {
        let label_columns: Vec<usize> = (0..self.label_columns()).collect();
        let start: usize = widths[..label_columns.len()].iter().map(|w| w + 2).sum();
        let mut groups = vec![label_columns.clone()];
        let mut used = start;
        for (i, column_width) in widths.iter().enumerate().skip(label_columns.len()) {
            // A text in the last column can be wrapped.
            let can_wrap = i + 1 == widths.len() && !self.is_numeric(i);
            if !can_wrap && used + column_width + 2 > width && used > start {
                groups.push(label_columns.clone());
                used = start;
            }
            used += column_width + 2;
            if let Some(group) = groups.last_mut() {
                group.push(i);
            }
        }
        groups
    }

    fn line(&self, row: &[Cell], group: &[usize], widths: &[usize], page: &TextPage) -> String {
        let mut out = String::new();
        let mut start = 2;
        for (nth, &i) in group.iter().enumerate() {
            let text = &row[i].text;
            let style = match row[i].tone {
                Tone::Plain => style::NONE,
                Tone::Good => style::GREEN,
                Tone::Bad => style::RED,
            };
            let fill = " ".repeat(widths[i].saturating_sub(columns(text)));
            out.push_str("  ");
            if nth + 1 == group.len() && !self.is_numeric(i) && start + columns(text) > page.width {
                // Wrap next to the other columns, or below them if there is no room.
                let longest = text.split(' ').map(columns).max().unwrap_or(0);
                let beside = start + longest.max(page.width / 4) <= page.width;
                let indent = if beside { start } else { 6 };
                let lines = wrap(text, page.width - indent).join(&format!("\n{:indent$}", ""));
                if beside {
                    out += &lines;
                } else {
                    out.truncate(out.trim_end().len());
                    out += &format!("\n{:indent$}{lines}", "");
                }
            } else if self.is_numeric(i) {
                out += &(fill + &page.style(style, text));
            } else {
                out += &(page.style(style, text) + &fill);
            }
            start += widths[i] + 2;
        }
        out.truncate(out.trim_end().len());
        out
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn overflowing_columns_wrap_and_repeat_the_leading_columns() {
        let row = |row: [&str; 3]| row.map(Cell::from).to_vec();
        let head = ["nodes", ">detection.all\np(99)", ">missed\ncount"];
        let rows = [row(["64", "9.1 (8..10) s", "0"]), row(["128", "10.4 s", "3"])];
        let table = Table::new(&head, rows);
        assert!(table.fits(34) && !table.fits(24));
        expect![[r"
            TABLE
              nodes  detection.all
                             p(99)
              64             9.1 s
              128           10.4 s

              nodes  missed
                      count
              64          0
              128         3
        "]]
        .assert_eq(&format!("TABLE\n{}", table.text(24, false)));
    }
}
