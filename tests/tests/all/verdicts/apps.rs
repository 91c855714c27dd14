//! Verdicts on the ring, Alertmanager and Docker.
