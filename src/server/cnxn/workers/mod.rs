//! A fixed pool of workers serves the parked connections, and never waits for a client.

pub(super) mod worker_service;
