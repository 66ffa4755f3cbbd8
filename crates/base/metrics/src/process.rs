//! The version and the resources of this process, in the names of Prometheus' client libraries.
//!
//! Most values come from Linux' `/proc`. Other systems lack their series.

use std::{fmt, fs};

use prometheus_client::{collector::Collector, encoding::DescriptorEncoder};
use rustix::process::{Resource, getrlimit};

use crate::encode::Encode as _;

/// The unit of times in `/proc`. Linux keeps it the same on all current architectures.
const TICKS_PER_SECOND: f64 = 100.0;

/// Collects `kogge_build_info` and `process_*`.
#[derive(Clone, Copy, Debug)]
pub struct Process;

impl Collector for Process {
    fn encode(&self, mut out: DescriptorEncoder) -> fmt::Result {
        let version = [("version", env!("CARGO_PKG_VERSION"))];
        out.gauges("kogge_build_info", "The version of kogge. Always 1.", [(version, 1)])?;
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        if let Some((cpu, start)) = times(&read("/proc/self/stat"), &read("/proc/stat")) {
            out.counter("process_cpu_seconds", "User and system CPU time.", cpu)?;
            out.gauge("process_start_time_seconds", "Start since the Unix epoch.", start)?;
        }
        let status = read("/proc/self/status");
        let bytes = |name| number_after(&status, name).map(|kib: u64| kib << 10);
        let open = fs::read_dir("/proc/self/fd").ok().map(|it| it.count() as u64);
        for (name, help, value) in [
            ("process_resident_memory_bytes", "Resident memory.", bytes("VmRSS:")),
            ("process_virtual_memory_bytes", "Virtual memory.", bytes("VmSize:")),
            ("process_threads", "Threads.", number_after(&status, "Threads:")),
            ("process_open_fds", "Open files.", open),
            ("process_max_fds", "Limit of open files.", getrlimit(Resource::Nofile).current),
        ] {
            if let Some(value) = value {
                out.gauge(name, help, value)?;
            }
        }
        Ok(())
    }
}

/// The CPU time and the start of the process, in seconds. The numbers of fields are from proc(5).
fn times(process: &str, system: &str) -> Option<(f64, f64)> {
    // Field 2 is the program's name, which can contain spaces and parentheses.
    let (_, after_name) = process.rsplit_once(')')?;
    let fields: Vec<&str> = after_name.split_whitespace().collect();
    let seconds =
        |field: usize| Some(fields.get(field - 3)?.parse::<f64>().ok()? / TICKS_PER_SECOND);
    let boot: f64 = number_after(system, "btime")?;
    Some((seconds(14)? + seconds(15)?, boot + seconds(22)?))
}

fn number_after<T: std::str::FromStr>(text: &str, name: &str) -> Option<T> {
    text.lines().find_map(|it| it.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_after_any_program_name() {
        let stat = "7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 150 25 0 0 20 0 4 0 1250 9000 300";
        assert_eq!(times(stat, "cpu 1 2\nbtime 1000\n"), Some((1.75, 1012.5)));
        assert_eq!(times("", ""), None);
    }
}
