//! Tests scenario files, their schema and their reference documentation.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod bad;
mod good;
mod hostile;
mod reference;
mod schema;
