//! Tests Serf messages against Go's bytes, and computed lengths against encoded lengths (serf 12).

mod examples;
mod lengths;
