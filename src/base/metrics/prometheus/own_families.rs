//! The families that Java lacks. The four letter word `mntr` and the admin command `monitor` leave
//! them out, so these answer as Java does.

use super::families::gauge;
use super::text_format::{Family, Kind};
use crate::metrics::{BOUNDS_US, Gauges, WriteStage, WriteTimes};

/// The times of writes by stage, then the gauges.
pub fn own_families(write_times: &WriteTimes, gauges: &[&Gauges]) -> Vec<Family> {
    let mut families = vec![write_stages(write_times)];
    for some in gauges {
        some.read(&mut |name, reading| families.push(gauge(name, reading)));
    }
    families
}

fn write_stages(write_times: &WriteTimes) -> Family {
    let mut family = Family {
        help: "Time that writes spend in each stage of the server",
        ..Family::new("write_stage_seconds", Kind::Histogram)
    };
    for stage in WriteStage::ALL {
        let totals = write_times.totals(stage);
        let bounds = BOUNDS_US.iter().map(|bound| (f64::from(*bound) / 1e6).to_string());
        let mut below = 0;
        for (bound, count) in bounds.chain(["+Inf".to_owned()]).zip(totals.counts) {
            below += count;
            family.push_as("_bucket", &[("key", stage.name()), ("le", &bound)], below as f64);
        }
        family.push_as("_count", &[("key", stage.name())], below as f64);
        family.push_as("_sum", &[("key", stage.name())], totals.sum_ns as f64 / 1e9);
    }
    family
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::MetricValue;
    use crate::metrics::prometheus::page;

    #[test]
    fn buckets_are_cumulative_and_in_seconds() {
        let (times, gauges) = (WriteTimes::default(), Gauges::default());
        times.add(WriteStage::Sync, [(20_000, 1), (900_000, 1), (60_000_000_000, 1)]);
        gauges.register_set("memory_bytes", || vec![("tree".to_owned(), MetricValue::Integer(7))]);
        let page = page(&own_families(&times, &[&gauges]), &[]);
        for lines in [
            "# TYPE write_stage_seconds histogram\n\
             write_stage_seconds_bucket{key=\"queue\",le=\"0.00001\",} 0.0\n",
            "write_stage_seconds_bucket{key=\"sync\",le=\"0.00001\",} 0.0\n\
             write_stage_seconds_bucket{key=\"sync\",le=\"0.000025\",} 1.0\n",
            "write_stage_seconds_bucket{key=\"sync\",le=\"0.001\",} 2.0\n",
            "write_stage_seconds_bucket{key=\"sync\",le=\"10\",} 2.0\n\
             write_stage_seconds_bucket{key=\"sync\",le=\"+Inf\",} 3.0\n\
             write_stage_seconds_count{key=\"sync\",} 3.0\n\
             write_stage_seconds_sum{key=\"sync\",} 60.00092\n",
            "# TYPE memory_bytes gauge\nmemory_bytes{key=\"tree\",} 7.0\n",
        ] {
            assert!(page.contains(lines), "{lines}\n{page}");
        }
    }
}
