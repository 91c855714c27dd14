//! `make real-alertmanager`: compares real Alertmanagers on loopback with their simulation.
//!
//! The simulation imports its settings from the real peers' flags and `alertmanager.yml`.

pub mod case;
pub mod measured;
pub mod receiver;
pub mod simulated;
