//! Equal values in a row, on their way to a metric. Requests that wait together mostly have the same
//! times, in milliseconds, so a batch costs little more than one request.

/// The last value of a batch, and the number of times that it has come in a row.
#[derive(Debug, Default)]
pub struct Run {
    value: i64,
    times: i64,
}

impl Run {
    /// Adds a value. If it differs from the last one, returns that one and its number, which the
    /// caller then adds to the metric.
    #[inline]
    pub fn add(&mut self, value: i64) -> Option<(i64, i64)> {
        self.add_times(value, 1)
    }

    /// As [`add`](Self::add), for a value that has come so many times.
    #[inline]
    pub fn add_times(&mut self, value: i64, times: i64) -> Option<(i64, i64)> {
        if value == self.value {
            self.times += times;
            return None;
        }
        let before = std::mem::replace(self, Run { value, times });
        (before.times > 0).then_some((before.value, before.times))
    }

    /// The last value and its number, which is 0 if there was none.
    pub fn end(&mut self) -> (i64, i64) {
        (self.value, std::mem::take(&mut self.times))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_leaves_once() {
        let mut run = Run::default();
        assert_eq!(run.end(), (0, 0));
        let left: Vec<_> = [0, 0, 5, 5, 5, -1].into_iter().filter_map(|n| run.add(n)).collect();
        assert_eq!((left, run.end(), run.end().1), (vec![(0, 2), (5, 3)], (-1, 1), 0));
        assert_eq!((run.add_times(-1, 4), run.add_times(2, 3)), (None, Some((-1, 4))));
        assert_eq!(run.end(), (2, 3));
    }
}
