//! What the tests are made of: servers, links that can be cut, fake peers, clients with checks.

pub mod administered;
pub mod cluster;
pub mod fake_leader;
pub mod fake_learner;
pub mod fake_voter;
pub mod load;
pub mod netns;
pub mod release;
pub mod replacement;
pub mod restored;
pub mod scenarios;
pub mod self_test;
pub mod steady;
pub mod stored;
