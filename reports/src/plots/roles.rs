//! Plots each server's Raft role and term over time in one run, with write outages shaded.

use wavetank_protocol::Nanos;
use wavetank_sim_core::consul::ROLES;

use super::{
    Plot,
    sheet::{
        Anchor, BLUE, EDGE, Font, INK, ORANGE, Panel, Rgb, SECONDARY, SKY, Sheet, Swatch,
        VERMILION, WIDTH, shorten, text_width, tint,
    },
    steps,
    ticks::{Axis, duration_text},
};
use crate::report::{Report, Run, RunCurve};

const ROW_HEIGHT: f64 = 28.0;
const BAR_HEIGHT: f64 = 13.0;
const LABEL: Font = Font::regular(9.5);

/// One run's curves of roles, terms and write outages.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Roles<'a> {
    run: &'a Run,
    /// Each server's roles and terms.
    servers: Vec<(&'a RunCurve, &'a RunCurve)>,
    /// The periods in which any client could not write.
    outages: Vec<(Nanos, Nanos)>,
}

/// Returns the color of a role's bar and its fraction of the full height.
fn style(role: usize) -> (Rgb, f64) {
    [
        (SECONDARY, 0.08),
        (tint(SECONDARY, 0.5), 0.35),
        (tint(SKY, 0.8), 0.5),
        (ORANGE, 0.75),
        (BLUE, 1.0),
    ][role.min(4)]
}

/// Iterates over the steps of a curve that ends at `end`, as start, end and value.
fn periods(curve: &RunCurve, end: Nanos) -> impl Iterator<Item = (Nanos, Nanos, f64)> {
    let ends = curve.points.iter().skip(1).map(|point| point.0).chain([end]);
    curve.points.iter().zip(ends).map(|(&(from, value), to)| (from, to, value))
}

impl<'a> Roles<'a> {
    /// Selects the run with the longest total outage, or returns `None` without servers.
    pub fn new(report: &'a Report) -> Option<Self> {
        report.curves.get("raft.role")?;
        let runs = report.runs.iter().map(|run| {
            let of_run =
                |name| report.curves.get(name).into_iter().flatten().filter(|c| c.seed == run.seed);
            let mut outages: Vec<(Nanos, Nanos)> = Vec::new();
            for (from, to, count) in
                of_run("writes.down").flat_map(|c| periods(c, run.simulated_ns))
            {
                match outages.last_mut() {
                    _ if count == 0.0 => {}
                    Some(last) if last.1 == from => last.1 = to,
                    _ => outages.push((from, to)),
                }
            }
            Self { run, servers: of_run("raft.role").zip(of_run("raft.term")).collect(), outages }
        });
        runs.rev().max_by_key(Self::outage)
    }

    fn outage(&self) -> Nanos {
        self.outages.iter().map(|(from, to)| to - from).sum()
    }

    pub fn plot(&self) -> Plot {
        let title = match self.outage() {
            0 => "No client has a write outage".to_owned(),
            total => format!("Writes are unavailable for {}", duration_text(total)),
        };
        let (mut sheet, shade, end) = (Sheet::new(), tint(VERMILION, 0.16), self.run.simulated_ns);
        let swatch =
            |role: usize| (Swatch::Bar(style(role).0, style(role).1), ROLES[role].to_owned());
        let mut legend: Vec<_> = (0..ROLES.len()).rev().map(swatch).collect();
        legend.push((Swatch::Bar(shade, 1.0), "write outage".to_owned()));
        let subtitle = format!("Seed {}, the worst run. Numbers are Raft terms.", self.run.seed);
        sheet.header(&title, &subtitle, &legend);

        let names: Vec<_> =
            self.servers.iter().map(|s| shorten(&s.0.subject, Font::TEXT, 90.0)).collect();
        let left = EDGE + 6.0 + names.iter().map(|n| text_width(n, Font::TEXT)).fold(0.0, f64::max);
        let ((x, unit), top) = (Axis::time(0.0, end as f64, 5), sheet.height + 6.0);
        let bottom = top + ROW_HEIGHT * names.len() as f64 + 4.0;
        let panel = Panel { left, right: WIDTH - 18.0, top, bottom, x, y: Axis::percent() };
        let at = |time: Nanos| panel.at_x(time as f64);
        for &(from, to) in &self.outages {
            sheet.bar((at(from), top), (at(to), bottom), shade);
        }
        for (row, (name, (roles, terms))) in names.iter().zip(&self.servers).enumerate() {
            let y = top + ROW_HEIGHT * (row + 1) as f64 - BAR_HEIGHT / 2.0;
            sheet.text((left - 6.0, y), name, Anchor::End, INK);
            for (from, to, role) in periods(roles, end) {
                let (color, share) = style(role as usize);
                let half = share * BAR_HEIGHT / 2.0;
                sheet.bar((at(from), y - half), (at(to), y + half), color);
                let (term, role) =
                    (steps::at(&terms.points, from as f64), ROLES[(role as usize).min(4)]);
                let text = format!("{name}: {role} in term {term} at {}", duration_text(from));
                sheet.tooltips.push(([(at(from), y - half), (at(to), y + half)], text));
            }
            for (from, to, term) in periods(terms, end) {
                let text = term.to_string();
                if at(to) - at(from) > text_width(&text, LABEL) + 3.0 {
                    sheet.sized_text(
                        (at(from) + 1.0, y - BAR_HEIGHT),
                        &text,
                        9.5,
                        Anchor::Start,
                        INK,
                    );
                }
            }
        }
        sheet.x_axis(&panel, Some(&format!("time ({unit})")));
        let caption = "The shading marks the time in which at least one client could not write, \
                       even if there was a leader.";
        Plot::new("roles".to_owned(), title, caption, sheet)
    }
}
