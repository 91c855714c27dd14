//! Data shared by all nodes' delegates, and the sizes of their messages and states.

use wavetank_applications::app;
use wavetank_protocol::{
    serf,
    sizes::{Contents, SharedDelegateData},
    swim::{Includes, UserState},
};

/// The shared data for each kind of delegate.
#[derive(Debug, Default)]
pub struct DelegateData {
    /// Serf data.
    pub serf: serf::Shared,
    /// Data for non-Serf applications.
    pub app: app::Shared,
}

/// The inputs that determine the encoded length of a delegate's state.
#[derive(Clone, Copy, Debug)]
pub enum StateLen {
    /// A Serf state.
    Serf(<serf::Shared as SharedDelegateData>::StateLen),
    /// A non-Serf application state.
    App(<app::Shared as SharedDelegateData>::StateLen),
}

/// The bit that distinguishes application state IDs (set) from Serf state IDs (clear).
const APP_STATE: u32 = 1 << 31;

impl DelegateData {
    /// Returns the ID that an application assigned to its state, or 0 for a Serf state.
    pub fn app_state_id(id: u32) -> u32 {
        <Self as Includes<app::Shared>>::unwrap_state_id(id)
    }
}

impl Includes<serf::Shared> for DelegateData {
    #[inline]
    fn part(&self) -> &serf::Shared {
        &self.serf
    }

    #[inline]
    fn part_mut(&mut self) -> &mut serf::Shared {
        &mut self.serf
    }

    fn wrap_state(UserState { id, len }: UserState<serf::Shared>) -> UserState<Self> {
        UserState { id, len: StateLen::Serf(len) }
    }

    fn unwrap_state_id(id: u32) -> u32 {
        if id & APP_STATE == 0 { id } else { 0 }
    }
}

impl Includes<app::Shared> for DelegateData {
    #[inline]
    fn part(&self) -> &app::Shared {
        &self.app
    }

    #[inline]
    fn part_mut(&mut self) -> &mut app::Shared {
        &mut self.app
    }

    fn wrap_state(UserState { id, len }: UserState<app::Shared>) -> UserState<Self> {
        UserState { id: id | APP_STATE, len: StateLen::App(len) }
    }

    fn unwrap_state_id(id: u32) -> u32 {
        if id & APP_STATE == 0 { 0 } else { id & !APP_STATE }
    }
}

/// Only Serf messages have modeled contents. Other applications' messages are treated as random
/// bytes.
impl SharedDelegateData for DelegateData {
    type Messages = serf::Shared;
    type StateLen = StateLen;
    type MeasuredStates = <serf::Shared as SharedDelegateData>::MeasuredStates;

    #[inline]
    fn messages(&self) -> &serf::Shared {
        &self.serf
    }

    fn state_len(len: &StateLen) -> u32 {
        match len {
            StateLen::Serf(len) => serf::Shared::state_len(len),
            StateLen::App(len) => app::Shared::state_len(len),
        }
    }

    fn state_lzw_len(
        Contents { interner, delegates }: Contents<'_, Self>,
        measured: &mut Self::MeasuredStates,
        n: u32,
        records_len: u64,
        len: &StateLen,
    ) -> Option<u32> {
        match len {
            StateLen::Serf(len) => {
                let contents = Contents { interner, delegates: &delegates.serf };
                serf::Shared::state_lzw_len(contents, measured, n, records_len, len)
            }
            StateLen::App(len) => {
                let contents = Contents { interner, delegates: &delegates.app };
                app::Shared::state_lzw_len(contents, &mut (), n, records_len, len)
            }
        }
    }
}
