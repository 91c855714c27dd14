//! Plots each server's Raft role and term over time in one run, with write outages shaded.

use wavetank_protocol::Nanos;
use wavetank_sim_core::consul::ROLES;

use super::{
    Plot,
    lanes::{self, BAR_HEIGHT, SHADE},
    sheet::{
        Anchor, BLUE, Font, INK, ORANGE, Rgb, SECONDARY, SKY, Sheet, Swatch, text_width, tint,
    },
    steps,
    ticks::duration_text,
};
use crate::report::{Report, Run, RunCurve};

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

impl<'a> Roles<'a> {
    /// Selects the run with `seed`, or else with the longest total outage. Returns `None` without
    /// servers.
    pub fn new(report: &'a Report, seed: Option<u64>) -> Option<Self> {
        report.curves.get("raft.role")?;
        let runs = report.runs.iter().filter(|run| seed.is_none_or(|seed| seed == run.seed));
        let runs = runs.map(|run| {
            let of_run =
                |name| report.curves.get(name).into_iter().flatten().filter(|c| c.seed == run.seed);
            let outages = of_run("writes.down")
                .flat_map(|c| steps::nonzero(&c.points, run.simulated_ns))
                .collect();
            Self { run, servers: of_run("raft.role").zip(of_run("raft.term")).collect(), outages }
        });
        runs.rev().max_by_key(Self::outage)
    }

    fn outage(&self) -> Nanos {
        self.outages.iter().map(|(from, to)| to - from).sum()
    }

    pub fn plot(&self) -> Plot {
        let title = "Raft roles".to_owned();
        let (mut sheet, end) = (Sheet::new(), self.run.simulated_ns);
        let swatch =
            |role: usize| (Swatch::Bar(style(role).0, style(role).1), ROLES[role].to_owned());
        let mut legend: Vec<_> = (0..ROLES.len()).rev().map(swatch).collect();
        legend.push((Swatch::Bar(SHADE, 1.0), "write outage".to_owned()));
        let subtitle = format!("Seed {}. Numbers are Raft terms.", self.run.seed);
        sheet.header(&title, &subtitle, &legend);

        let names: Vec<&str> = self.servers.iter().map(|server| &*server.0.subject).collect();
        lanes::draw(&mut sheet, &names, end, &self.outages, |sheet, panel, row, y| {
            let (name, (roles, terms)) = (names[row], self.servers[row]);
            let at = |time: Nanos| panel.at_x(time as f64);
            for (from, to, role) in steps::periods(&roles.points, end) {
                let (color, share) = style(role as usize);
                let half = share * BAR_HEIGHT / 2.0;
                sheet.bar((at(from), y - half), (at(to), y + half), color);
                let (term, role) =
                    (steps::at(&terms.points, from as f64), ROLES[(role as usize).min(4)]);
                let text = format!("{name}: {role} in term {term} at {}", duration_text(from));
                sheet.tooltips.push(([(at(from), y - half), (at(to), y + half)], text));
            }
            for (from, to, term) in steps::periods(&terms.points, end) {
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
        });
        let caption = "The shading marks the time in which at least one client could not write, \
                       even if there was a leader.";
        let is_diagnostic = self.servers.iter().all(|(roles, _)| roles.points.len() <= 1);
        Plot { is_diagnostic, ..Plot::new("roles".to_owned(), title, caption, sheet) }
    }
}
