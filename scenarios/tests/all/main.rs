//! Tests scenario files and their schema.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod bad;
mod good;
mod hostile;
mod schema;
