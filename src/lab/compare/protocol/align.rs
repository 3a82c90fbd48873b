//! Pairs the messages of two runs of a story, and judges each pair.

use std::collections::{BTreeMap, BTreeSet};

use super::deliberate;
use super::mask::mask;
use super::recording::{Entry, Recording};
use super::select::select;
use crate::trace::Port;

/// A message of one side, or the corresponding ones of both.
#[derive(Debug, Clone)]
pub struct Pairing {
    pub step: usize,
    pub left: Option<Entry>,
    pub right: Option<Entry>,
    /// Whether other runs have shown that timing decides about the differences in its step.
    pub varies: bool,
}

/// The result of comparing a pair.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Same,
    /// Only one side has sent it, as may happen between two runs of Java.
    Timing,
    Deliberate,
    Different,
}

impl Pairing {
    /// The ids of the deliberate differences in it.
    pub fn rules(&self) -> Vec<&'static str> {
        let mut ids =
            Vec::from_iter(self.left.iter().chain(&self.right).filter_map(|it| it.deliberate));
        ids.dedup();
        ids
    }

    pub fn verdict(&self) -> Verdict {
        let different = if self.varies { Verdict::Timing } else { Verdict::Different };
        match (&self.left, &self.right) {
            (Some(left), Some(right)) if left.content != right.content => different,
            (Some(only), None) | (None, Some(only)) if only.is_optional && !only.is_extra => {
                Verdict::Timing
            }
            (Some(only), None) | (None, Some(only)) if !only.is_extra => different,
            _ if self.rules().is_empty() => Verdict::Same,
            _ => Verdict::Deliberate,
        }
    }
}

/// The pairs, in the order of the left side, as far as both sides have come.
pub fn compare(left: &Recording, right: &Recording) -> Vec<Pairing> {
    let steps = || left.steps.iter().zip(&right.steps).enumerate();
    let timed =
        steps().filter(|(_, (left, right))| left.depends_on_timing || right.depends_on_timing);
    let timed = BTreeSet::from_iter(timed.map(|(number, _)| number));
    let mut lefts = select(left, &timed);
    let mut rights = select(right, &timed);
    deliberate::apply(&mut lefts, left, &mut rights, right.mode);
    deliberate::apply(&mut rights, right, &mut lefts, left.mode);
    mask(&mut lefts, left.has_bursts);
    mask(&mut rights, right.has_bursts);
    let pairs = steps().flat_map(|(number, (left, right))| {
        match left.is_uncompared || right.is_uncompared {
            true => apart(number, &lefts, &rights),
            false => align(number, left.has_writes_in_flight, &lefts, &rights),
        }
    });
    pairs.collect()
}

/// Each message without a partner, and none as a difference.
fn apart(step: usize, lefts: &[Entry], rights: &[Entry]) -> Vec<Pairing> {
    let of_step = |entries: &[Entry]| {
        Vec::from_iter(entries.iter().filter(|entry| entry.step == step).cloned().map(Some))
    };
    let pair = |left, right| Pairing { step, left, right, varies: true };
    let lefts = of_step(lefts).into_iter().map(|left| pair(left, None));
    lefts.chain(of_step(rights).into_iter().map(|right| pair(None, right))).collect()
}

/// With `is_by_type`, only packets of the same type must keep their order.
fn align(step: usize, is_by_type: bool, lefts: &[Entry], rights: &[Entry]) -> Vec<Pairing> {
    let lefts = lefts.iter().filter(|entry| entry.step == step);
    let mut pairs = Vec::from_iter(lefts.map(|left| Pairing {
        step,
        left: Some(left.clone()),
        right: None,
        varies: false,
    }));
    // For each direction, the place after its last pair. A packet out of order finds no partner.
    let mut places = BTreeMap::new();
    let mut unpaired = Vec::new();
    let mut last_place = 0;
    for right in rights.iter().filter(|entry| entry.step == step) {
        let is_ordered = right.message.port == Port::Quorum;
        // A learner's ACK waits for its disk, and so races with the next request of its client.
        let kind = Some(right.content.kind).filter(|kind| is_by_type || *kind == "ACK");
        let place = places.entry((right.direction(), right.is_arbitrary, kind)).or_insert(0);
        let mut open = pairs.iter_mut().enumerate().skip(if is_ordered { *place } else { 0 });
        let partner = open.find(|(_, pair)| {
            pair.right.is_none() && pair.left.as_ref().is_some_and(|left| correspond(left, right))
        });
        match partner {
            Some((index, pair)) => {
                pair.right = Some(right.clone());
                *place = index + 1;
                last_place = *place;
            }
            None => unpaired.push((last_place.max(*place), right.clone())),
        }
    }
    unpaired.sort_by_key(|(place, _)| *place);
    for (place, right) in unpaired.into_iter().rev() {
        pairs.insert(place, Pairing { step, left: None, right: Some(right), varies: false });
    }
    pairs
}

fn correspond(left: &Entry, right: &Entry) -> bool {
    let agree = |name| left.content.get(name) == right.content.get(name);
    !left.is_extra
        && !right.is_extra
        && left.direction() == right.direction()
        && left.content.kind == right.content.kind
        && left.is_optional == right.is_optional
        && (!left.is_arbitrary || left.content == right.content)
        && (!left.is_optional || (agree("round") && agree("candidate")))
}
