//! All settings of a node, layer by layer.

use std::ops::{Deref, DerefMut};

use crate::{app, config as memberlist, serf::config as serf};

/// The settings of a node: of memberlist, and of Serf or another application above it. It
/// dereferences to memberlist's settings.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeConfig {
    /// The settings of memberlist.
    pub memberlist: memberlist::Config,
    /// The settings of Serf, if the node runs it.
    pub serf: Option<serf::Config>,
    /// The settings of another application, if the node runs one.
    pub app: Option<app::Config>,
}

impl NodeConfig {
    /// Settings of a node that runs memberlist alone.
    pub const fn memberlist(memberlist: memberlist::Config) -> Self {
        Self { memberlist, serf: None, app: None }
    }

    /// `DefaultLANConfig`.
    pub const fn lan() -> Self {
        Self::memberlist(memberlist::Config::lan())
    }

    /// `DefaultWANConfig`.
    pub const fn wan() -> Self {
        Self::memberlist(memberlist::Config::wan())
    }

    /// `DefaultLocalConfig`.
    pub const fn local() -> Self {
        Self::memberlist(memberlist::Config::local())
    }

    /// The same settings with a Serf agent.
    #[must_use]
    pub const fn with_serf(mut self) -> Self {
        self.serf = Some(serf::Config::agent());
        self
    }

    /// The same settings with another application.
    #[must_use]
    pub const fn with_app(mut self, app: app::Config) -> Self {
        self.app = Some(app);
        self
    }

    /// The same settings, changed.
    #[must_use]
    pub fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }
}

impl Default for NodeConfig {
    fn default() -> Self {
        Self::lan()
    }
}

impl Deref for NodeConfig {
    type Target = memberlist::Config;

    fn deref(&self) -> &memberlist::Config {
        &self.memberlist
    }
}

impl DerefMut for NodeConfig {
    fn deref_mut(&mut self) -> &mut memberlist::Config {
        &mut self.memberlist
    }
}
