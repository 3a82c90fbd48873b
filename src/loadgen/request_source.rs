//! Chooses the next request of a session, and its node.

use std::sync::Arc;

use super::requests::Template;

/// The requests of a session.
#[derive(Debug, Clone)]
pub struct RequestSource {
    /// The request; in a mixture the reads.
    pub template: Arc<Template>,
    /// The writes of a mixture, and the percentage of reads.
    pub mixture: Option<(Arc<Template>, u32)>,
    /// Chooses the nodes.
    pub numbers: Numbers,
    /// Keeps rising creates from growing the tree.
    pub deletes: Option<Deletes>,
}

/// The requests that undo a session's oldest creates.
#[derive(Debug, Clone)]
pub struct Deletes {
    /// The request.
    pub template: Template,
    /// The number of creates that stay.
    pub retained: u64,
    /// The number of the oldest one.
    pub next: u64,
}

/// Chooses the nodes for a session's requests.
#[derive(Debug, Clone)]
pub enum Numbers {
    /// 0, 1, 2 and so on.
    Rising(u64),
    /// Random nodes.
    Random {
        /// The number of nodes.
        nodes: u64,
        /// The generator's state; never 0.
        state: u64,
    },
}

impl Numbers {
    /// Random nodes out of `nodes`. Different seeds give different sequences.
    pub fn random(nodes: u64, seed: u64) -> Numbers {
        // An odd multiplier and a set bit keep the state from 0, the fixed point of xorshift.
        Numbers::Random { nodes, state: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1 }
    }

    fn next(&mut self) -> u64 {
        match self {
            Numbers::Rising(next) => {
                *next += 1;
                *next - 1
            }
            Numbers::Random { nodes, state } => {
                *state ^= *state << 13;
                *state ^= *state >> 7;
                *state ^= *state << 17;
                ((u128::from(*state) * u128::from(*nodes)) >> 64) as u64
            }
        }
    }

    fn nodes(&self) -> u64 {
        match self {
            Numbers::Rising(_) => u64::MAX,
            Numbers::Random { nodes, .. } => *nodes,
        }
    }

    /// 0..100, from bits that [`Numbers::next`] hardly uses.
    fn percent(&self) -> u32 {
        match self {
            Numbers::Rising(next) => (next % 100) as u32,
            Numbers::Random { state, .. } => (((state & 0xffff_ffff) * 100) >> 32) as u32,
        }
    }
}

impl RequestSource {
    /// One kind of requests.
    pub fn new(template: Arc<Template>, numbers: Numbers) -> RequestSource {
        RequestSource { template, mixture: None, numbers, deletes: None }
    }

    /// Appends the next request.
    pub fn append(&mut self, out: &mut Vec<u8>, xid: i32) {
        if let Some(deletes) = &mut self.deletes
            && let Numbers::Rising(created) = self.numbers
            && created - deletes.next >= deletes.retained
        {
            deletes.next += 1;
            return deletes.template.append(out, xid, deletes.next - 1, u64::MAX);
        }
        let number = self.numbers.next();
        let template = match &self.mixture {
            // The low bits choose the kind. The high ones have chosen the node.
            Some((write, reads)) if self.numbers.percent() >= *reads => write,
            _ => &self.template,
        };
        template.append(out, xid, number, self.numbers.nodes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_numbers_cover_the_nodes_evenly() {
        let mut numbers = Numbers::random(10, 1);
        let mut counts = [0; 10];
        let mut reads = 0;
        for _ in 0..100_000 {
            counts[usize::try_from(numbers.next()).unwrap()] += 1;
            reads += u32::from(numbers.percent() < 90);
        }
        assert!(counts.iter().all(|count| (9_000..11_000).contains(count)), "{counts:?}");
        assert!((89_000..91_000).contains(&reads), "{reads}");
    }

    #[test]
    fn beyond_the_retained_nodes_the_oldest_is_deleted_before_each_create() {
        let (create, delete) = (Template::create("/p", 1), Template::delete("/p"));
        let mut source = RequestSource::new(Arc::new(create.clone()), Numbers::Rising(0));
        source.deletes = Some(Deletes { template: delete.clone(), retained: 2, next: 0 });
        let (c, d) = (&create, &delete);
        for (template, number) in [(c, 0), (c, 1), (d, 0), (c, 2), (d, 1), (c, 3)] {
            let (mut sent, mut expected) = (Vec::new(), Vec::new());
            source.append(&mut sent, 7);
            template.append(&mut expected, 7, number, u64::MAX);
            assert_eq!(sent, expected);
        }
    }
}
