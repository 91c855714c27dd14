//! Product releases, which select the behavior that changed from one release to another.

use wavetank_applications::{Config, app::Kind};
use wavetank_protocol::Compat;

use crate::read::{Scalar, Value};

/// A product's major and minor version. No simulated behavior depends on the patch version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(u32, u32);

impl Release {
    /// Parses a release of the product `kind`, such as `0.25.0`, `v0.32.0-rc.1` or `28`. Returns
    /// `None` if the product cannot have such a release.
    pub fn parse(text: &str, kind: Kind) -> Option<Self> {
        let numbers = text.strip_prefix('v').unwrap_or(text).split(['-', '+']).next()?;
        let numbers: Option<Vec<u32>> = numbers.split('.').map(|n| n.parse().ok()).collect();
        let release = match numbers?[..] {
            [major] => Self(major, 0),
            [major, minor] | [major, minor, _] => Self(major, minor),
            _ => return None,
        };
        let (_, first, latest) = Self::known(kind)?;
        // Allow for future releases, but not for a version number of a different product.
        (first <= release && release.0 <= 2 * latest.0).then_some(release)
    }

    /// Returns a product's name, the first release that `release` accepts, and the release that its
    /// preset models.
    const fn known(kind: Kind) -> Option<(&'static str, Self, Self)> {
        match kind {
            Kind::Alertmanager => Some(("Alertmanager", Self(0, 15), Self(0, 34))),
            Kind::NetworkDb => Some(("Docker", Self(17, 0), Self(29, 7))),
            Kind::UserProgram | Kind::Ring => None,
        }
    }

    /// Reads `release`, and returns it with its text.
    pub(crate) fn read(value: &Value<'_>) -> Option<(Self, String)> {
        let text = String::read(value)?;
        let kind = value.cx.preset.get()?.config.app.map_or(Kind::UserProgram, |app| app.kind);
        let Some((product, Self(major, minor), latest)) = Self::known(kind) else {
            let message = "this key requires Alertmanager or Docker NetworkDB";
            return value.reject(message, "use `compat` to choose a memberlist version");
        };
        let example = format!("{}.{}", latest.0, latest.1);
        let Some(release) = Self::parse(&text, kind) else {
            let help = format!("use {major}.{minor} or later, such as `\"{example}.0\"`");
            return value.reject(format!("unknown {product} release"), help);
        };
        if release > latest {
            let message = format!("{example} is the latest {product} release that Wavetank knows");
            value.warn(message, "later changes in behavior may not be simulated");
        }
        Some((release, text))
    }

    /// Changes the settings that differ between releases.
    pub(crate) fn apply_to(self, config: &mut Config) {
        match &mut config.app {
            Some(app) if app.kind == Kind::Alertmanager => {
                app.before_0_32 = self < Self(0, 32);
                config.compat = if self < Self(0, 34) { Compat::V0_2 } else { Compat::Head };
            }
            Some(app) if app.kind == Kind::NetworkDb => {
                app.before_29 = self < Self(29, 0);
                app.keep_failed = self > Self(29, 7);
            }
            _ => {}
        }
    }
}
