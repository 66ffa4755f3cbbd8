//! The CPU time and memory of a process, for benches. Linux only.

use std::fs;

use anyhow::Context as _;

/// Returns the CPU time of all threads of a process so far.
pub fn cpu_ms(pid: u32) -> anyhow::Result<f64> {
    let mut nanoseconds = 0.0;
    for task in fs::read_dir(format!("/proc/{pid}/task"))? {
        let schedstat = fs::read_to_string(task?.path().join("schedstat"))?;
        let first = schedstat.split_whitespace().next().context("an empty schedstat")?;
        nanoseconds += first.parse::<f64>()?;
    }
    Ok(nanoseconds / 1e6)
}

/// Returns the present and the largest resident memory of a process.
pub fn memory_mib(pid: u32) -> anyhow::Result<(u64, u64)> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let mib = |field: &str| -> anyhow::Result<u64> {
        let line = status.lines().find_map(|it| it.strip_prefix(field)).context("no such field")?;
        Ok(line.trim().trim_end_matches(" kB").parse::<u64>()? / 1024)
    };
    Ok((mib("VmRSS:")?, mib("VmHWM:")?))
}
