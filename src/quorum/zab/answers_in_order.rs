//! Brings the answers to a learner into the order of its queries.
//!
//! A leader may know an answer late (see `LeaderSessionTracker`). A Java follower with observers
//! compares each answer about a session only with its oldest query. An answer that overtakes
//! another would be lost, and all later ones with it.

use std::collections::VecDeque;

/// The answers that are still missing, and those that wait for them.
#[derive(Debug)]
pub struct AnswersInOrder<T> {
    /// The number of the oldest pending query.
    first: u64,
    answers: VecDeque<Option<T>>,
}

impl<T> Default for AnswersInOrder<T> {
    fn default() -> Self {
        AnswersInOrder { first: 0, answers: VecDeque::new() }
    }
}

impl<T> AnswersInOrder<T> {
    /// Notes a query, and returns its number.
    pub fn asked(&mut self) -> u64 {
        self.answers.push_back(None);
        self.first.wrapping_add(self.answers.len() as u64).wrapping_sub(1)
    }

    /// Notes the answer to a query. [`next_due`](Self::next_due) then returns those that are due.
    pub fn answered(&mut self, query: u64, answer: T) {
        let place = usize::try_from(query.wrapping_sub(self.first)).ok();
        if let Some(slot) = place.and_then(|place| self.answers.get_mut(place)) {
            *slot = Some(answer);
        }
    }

    /// Takes the next answer, if it is there and all earlier ones were taken.
    pub fn next_due(&mut self) -> Option<T> {
        let answer = self.answers.pop_front_if(|answer| answer.is_some())?;
        self.first = self.first.wrapping_add(1);
        answer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_waits_for_earlier_ones() {
        let mut answers = AnswersInOrder::default();
        let [a, b, c] = [(); 3].map(|()| answers.asked());
        answers.answered(b, "b");
        assert_eq!(answers.next_due(), None);
        answers.answered(a, "a");
        assert_eq!(
            [answers.next_due(), answers.next_due(), answers.next_due()],
            [Some("a"), Some("b"), None]
        );
        let d = answers.asked();
        answers.answered(d, "d");
        answers.answered(a, "again");
        assert_eq!(answers.next_due(), None);
        answers.answered(c, "c");
        assert_eq!(
            [answers.next_due(), answers.next_due(), answers.next_due()],
            [Some("c"), Some("d"), None]
        );
    }
}
