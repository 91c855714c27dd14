//! Product releases, which select the behavior that changed from one release to another, and the
//! warnings about releases that are not fully simulated (`docs/model.md`, "Releases").

use wavetank_applications::{
    Config,
    consul::{Product, Version},
};
use wavetank_protocol::{Compat, Lifeguard};

use crate::read::{Scalar, Value};

/// Software whose release a scenario can name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants are product names")]
pub enum Software {
    Memberlist,
    Serf,
    Consul,
    Nomad,
    Alertmanager,
    Mimir,
    Loki,
    Tempo,
    Docker,
}

/// The known differences that are not simulated: the releases that have each (the end is
/// exclusive), the release whose behavior is used instead, and the difference.
#[rustfmt::skip]
const DIFFERENCES: [(Software, [Version; 2], &str, &str); 10] = [
    (Software::Memberlist, [(0, 0, 0), (0, 1, 6)], "0.2.2", "marks members that leave as dead"),
    (Software::Memberlist, [(0, 3, 1), (0, 6, 0)], "0.2.2", "reaps members that have left"),
    (Software::Serf, [(0, 0, 0), (0, 8, 0)], "0.9.4", NO_LIFEGUARD),
    (Software::Consul, [(0, 5, 0), (0, 7, 0)], "0.7", NO_LIFEGUARD),
    (Software::Alertmanager, [(0, 0, 0), (0, 15, 0)], "0.16", "does not use memberlist"),
    (Software::Alertmanager, [(0, 15, 0), (0, 16, 0)], "0.16", "never looks up its peers in DNS again"),
    (Software::Mimir, [(0, 0, 0), (2, 15, 0)], "3.2", SERIAL_WRITES),
    (Software::Loki, [(0, 0, 0), (3, 3, 0)], "3.7", SERIAL_WRITES),
    (Software::Tempo, [(0, 0, 0), (2, 7, 0)], "3.0", SERIAL_WRITES),
    (Software::Docker, [(0, 0, 0), (18, 5, 0)], "28", "never rejoins the managers after a split"),
];
const NO_LIFEGUARD: &str = "detects failures without Lifeguard";
const SERIAL_WRITES: &str = "sends gossip packets one at a time";

impl Software {
    /// Returns the name, the first release that is accepted, and the oldest and the newest release
    /// that are simulated.
    const fn known(self) -> (&'static str, Version, [Version; 2]) {
        match self {
            Self::Memberlist => ("memberlist", (0, 1, 0), [(0, 2, 2), (0, 6, 0)]),
            Self::Serf => ("Serf", (0, 1, 0), [(0, 9, 4), (0, 10, 2)]),
            Self::Consul => ("Consul", (0, 1, 0), Product::Consul.versions()),
            Self::Nomad => ("Nomad", (0, 1, 0), Product::Nomad.versions()),
            Self::Alertmanager => ("Alertmanager", (0, 1, 0), [(0, 16, 0), (0, 34, 0)]),
            Self::Mimir => ("Mimir", (2, 0, 0), [(2, 15, 0), (3, 2, 0)]),
            Self::Loki => ("Loki", (0, 1, 0), [(3, 3, 0), (3, 7, 0)]),
            Self::Tempo => ("Tempo", (0, 1, 0), [(2, 7, 0), (3, 0, 0)]),
            Self::Docker => ("Docker", (1, 12, 0), [(18, 5, 0), (29, 7, 0)]),
        }
    }

    /// Returns the product's name, such as `Mimir`.
    pub const fn name(self) -> &'static str {
        self.known().0
    }

    /// Returns the software that `release` refers to, and the rest of its text. Products built
    /// on dskit can share a cluster, so the text may start with a name.
    fn of<'a>(preset: &str, text: &'a str) -> Option<(Self, &'a str)> {
        let all: &[Self] = match preset.split('-').next()? {
            "memberlist" => &[Self::Memberlist],
            "serf" => &[Self::Serf],
            "alertmanager" => &[Self::Alertmanager],
            "dskit" | "mimir" => &[Self::Mimir, Self::Loki, Self::Tempo],
            "loki" => &[Self::Loki, Self::Mimir, Self::Tempo],
            "tempo" => &[Self::Tempo, Self::Mimir, Self::Loki],
            "docker" => &[Self::Docker],
            _ => return None,
        };
        let (name, rest) = text.split_once(' ').unwrap_or_default();
        let named = all.iter().find(|software| software.name().eq_ignore_ascii_case(name));
        Some(named.map_or((all[0], text), |software| (*software, rest)))
    }
}

/// A release of some software.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Release {
    software: Software,
    pub(crate) version: Version,
}

/// Formats a version, such as `1.7.3`.
pub(crate) fn version_text((major, minor, patch): Version) -> String {
    format!("{major}.{minor}.{patch}")
}

impl Release {
    /// Parses a release such as `0.25.0`, `v0.32.0-rc.1` or `28`. Returns `None` if the software
    /// cannot have such a release.
    pub fn parse(text: &str, software: Software) -> Option<Self> {
        let numbers = text.strip_prefix('v').unwrap_or(text).split(['-', '+']).next()?;
        let numbers: Option<Vec<u32>> = numbers.split('.').map(|n| n.parse().ok()).collect();
        let version = match numbers?[..] {
            [major] => (major, 0, 0),
            [major, minor] => (major, minor, 0),
            [major, minor, patch] => (major, minor, patch),
            _ => return None,
        };
        let (_, first, [_, newest]) = software.known();
        // Allow for future releases, but not for a version number of a different product.
        (first <= version && version.0 <= 2 * newest.0 + 1).then_some(Self { software, version })
    }

    /// Reads `release`, and returns it with its text.
    pub(crate) fn read(value: &Value<'_>) -> Option<(Self, String)> {
        let text = String::read(value)?;
        let preset = value.cx.preset.get()?;
        let Some((software, number)) = Software::of(preset.name, &text) else {
            let help = "set `cluster.consul.version` or `cluster.nomad.version`";
            return value.reject("this key does not apply to Consul or Nomad", help);
        };
        let Some(release) = Self::parse(number, software) else {
            let (name, _, [_, newest]) = software.known();
            let help = format!("use a version such as `\"{}\"`", version_text(newest));
            return value.reject(format!("unknown {name} release"), help);
        };
        release.warn_if_not_simulated(value, number, &preset.config);
        Some((release, text))
    }

    /// Warns at `value` if the release, written as `text`, differs from what `config` simulates.
    pub(crate) fn warn_if_not_simulated(self, value: &Value<'_>, text: &str, config: &Config) {
        let Self { software, version } = self;
        let (name, _, [oldest, newest]) = software.known();
        let known = DIFFERENCES.iter().find(|(other, [from, until], ..)| {
            *other == software && (*from..*until).contains(&version)
        });
        let (problem, used) = match known {
            Some((.., NO_LIFEGUARD)) if config.lifeguard == Lifeguard::NONE => return,
            Some((.., used, difference)) => {
                (format!("{difference}; this is not simulated"), (*used).to_owned())
            }
            None if version < oldest => {
                ("is older than any simulated release".to_owned(), version_text(oldest))
            }
            None if (version.0, version.1) > (newest.0, newest.1) => {
                let used = match software {
                    Software::Docker => "master as of August 2026".to_owned(),
                    _ => version_text(newest),
                };
                ("is newer than any simulated release".to_owned(), used)
            }
            None => return,
        };
        let help = format!("Wavetank uses the behavior of {name} {used} instead");
        value.warn(format!("{name} {text} {problem}"), help);
    }

    /// Changes the settings that differ between releases.
    pub(crate) fn apply_to(self, config: &mut Config) {
        let version = self.version;
        let compat = |head: Version| if version < head { Compat::V0_2 } else { Compat::Head };
        match (self.software, &mut config.app) {
            (Software::Memberlist, _) => config.compat = compat((0, 6, 0)),
            (Software::Serf, _) => {
                config.compat = compat((0, 9, 7));
                config.quirks.prune_freeze = version <= (0, 10, 2);
            }
            (Software::Alertmanager, Some(app)) => {
                app.before_0_32 = version < (0, 32, 0);
                config.compat = compat((0, 34, 0));
            }
            (Software::Docker, Some(app)) => {
                let has_backports = ((25, 0, 13)..(26, 0, 0)).contains(&version);
                app.before_29 = version < (29, 0, 0) && !has_backports;
                app.keep_failed = version >= (29, 8, 0);
            }
            _ => {}
        }
    }
}
