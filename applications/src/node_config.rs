//! A node's settings for all protocol layers.

use std::ops::{Deref, DerefMut};

use wavetank_protocol::{config as memberlist, serf::config as serf};

use crate::app;

/// A node's settings for memberlist and for Serf or another application. Dereferences to the
/// memberlist settings.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeConfig {
    /// The memberlist settings.
    pub memberlist: memberlist::Config,
    /// The Serf settings, if the node runs Serf.
    pub serf: Option<serf::Config>,
    /// The application settings, if the node runs another application.
    pub app: Option<app::Config>,
}

impl NodeConfig {
    /// Creates settings for a node that runs only memberlist.
    pub const fn memberlist(memberlist: memberlist::Config) -> Self {
        Self { memberlist, serf: None, app: None }
    }

    /// Returns memberlist's `DefaultLANConfig`.
    pub const fn lan() -> Self {
        Self::memberlist(memberlist::Config::lan())
    }

    /// Returns memberlist's `DefaultWANConfig`.
    pub const fn wan() -> Self {
        Self::memberlist(memberlist::Config::wan())
    }

    /// Returns memberlist's `DefaultLocalConfig`.
    pub const fn local() -> Self {
        Self::memberlist(memberlist::Config::local())
    }

    /// Adds a Serf agent with default settings.
    #[must_use]
    pub const fn with_serf(mut self) -> Self {
        self.serf = Some(serf::Config::agent());
        self
    }

    /// Adds an application with the given settings.
    #[must_use]
    pub const fn with_app(mut self, app: app::Config) -> Self {
        self.app = Some(app);
        self
    }

    /// Applies `change` to the settings and returns them.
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
