//! Writes trace lines as JSON.

use std::{
    cell::Cell,
    io::{ErrorKind, Write},
};

use wavetank_sim_core::{
    plan::Plan,
    sanitize::sanitize_json,
    watch::{Detail, Event, EventContext, Watch},
};

use super::{Converter, Filter, header, line::Line, value::Field};

/// A watcher that writes a run's trace. It stops writing after the first I/O error.
pub struct TraceWriter<'a> {
    out: &'a mut dyn Write,
    converter: Converter<'a>,
    /// Set when writing has failed.
    write_error: &'a Cell<Option<ErrorKind>>,
}

impl<'a> TraceWriter<'a> {
    /// Creates a writer and writes the first trace line. Any I/O error from `out` is stored in
    /// `write_error`.
    pub fn new(
        out: &'a mut dyn Write,
        plan: &'a Plan,
        seed: u64,
        filter: Filter,
        write_error: &'a Cell<Option<ErrorKind>>,
    ) -> Self {
        let mut writer = Self { out, converter: Converter::new(plan, filter), write_error };
        let first = header::line(plan, seed);
        if writer.converter.filter.includes(first.time_ns, first.kind) {
            writer.write(&first);
        }
        writer
    }

    /// Writes a line, if it mentions the nodes that the filter asks for.
    fn write(&mut self, line: &Line) {
        let (value, Filter { node, about, .. }) = (line.value(), &self.converter.filter);
        if node.iter().chain(about).all(|name| value.mentions(name)) {
            let text = serde_json::to_string(&value).unwrap_or_default() + "\n";
            let result = self.out.write_all(sanitize_json(&text).as_bytes());
            self.write_error.set(result.err().map(|error| error.kind()));
        }
    }
}

impl Watch for TraceWriter<'_> {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: Event<'_>) {
        if self.write_error.get().is_none()
            && let Some(line) = self.converter.line(context, event)
        {
            self.write(&line);
        }
    }
}
