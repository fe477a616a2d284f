//! Reads resource usage from `/proc`. A process that has exited counts as zero.

use std::fs;
use std::time::Duration;

use crate::numbers::float;

/// The unit of CPU times in `/proc`: `USER_HZ` is 100 on every Linux that Rust runs on.
const TICK: Duration = Duration::from_millis(10);

/// The resources that some processes have used since they started.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ProcessUsage {
    /// All threads, in user and kernel mode.
    pub cpu: Duration,
    /// Bytes that went to a disk.
    pub written: u64,
    /// Bytes passed to system calls that write. Unlike `written`, this does not depend on the page cache.
    pub wchar: u64,
}

/// Returns the total usage of the processes and their children.
pub(crate) fn usage(processes: &[u32]) -> ProcessUsage {
    let of = |process: u32| ProcessUsage {
        cpu: cpu(&process.to_string()),
        written: io(process, "write_bytes:"),
        wchar: io(process, "wchar:"),
    };
    processes.iter().flat_map(|process| process_tree(*process)).map(of).fold(ProcessUsage::default(), |sum, more| {
        ProcessUsage { cpu: sum.cpu + more.cpu, written: sum.written + more.written, wchar: sum.wchar + more.wchar }
    })
}

/// The machine's total CPU time and steal time since boot.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CpuTicks {
    ticks: u64,
    stolen: u64,
}

impl CpuTicks {
    /// Reads the current counters.
    pub(crate) fn now() -> Self {
        let stat = fs::read_to_string("/proc/stat").unwrap_or_default();
        // The first line has user, nice, system, idle, iowait, irq, softirq and steal; see proc(5). Later fields are
        // included in user and nice.
        let ticks = stat.lines().next().into_iter().flat_map(|all| all.split_whitespace().skip(1).take(8));
        let ticks: Vec<u64> = ticks.filter_map(|ticks| ticks.parse().ok()).collect();
        Self { ticks: ticks.iter().sum(), stolen: ticks.get(7).copied().unwrap_or_default() }
    }

    /// Returns the steal time since `earlier` in per cent: time in which the hypervisor ran other guests. It makes
    /// measurements less reliable.
    pub(crate) fn stolen_percent_since(self, earlier: Self) -> f64 {
        let stolen = self.stolen.saturating_sub(earlier.stolen);
        float(stolen) * 100.0 / float(self.ticks.saturating_sub(earlier.ticks).max(1))
    }
}

/// CPU time of this process: the whole load generator.
pub(crate) fn own_cpu() -> Duration {
    cpu("self")
}

/// Returns the memory of a process and its children in MiB. Shared pages count once.
pub(crate) fn memory_mib(process: u32) -> u64 {
    let family = process_tree(process);
    // PSS makes the kernel scan all pages, which is not worthwhile for a single process.
    let (file, name) = if family.len() > 1 { ("smaps_rollup", "Pss:") } else { ("status", "VmRSS:") };
    let kib = family.iter().filter_map(|process| read_field(&format!("/proc/{process}/{file}"), name));
    kib.sum::<u64>() / 1024
}

/// A process and everything that it started.
fn process_tree(process: u32) -> Vec<u32> {
    let mut family = vec![process];
    let mut next = 0;
    while let Some(process) = family.get(next) {
        let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
        let children = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
        let children: Vec<u32> =
            children.flat_map(|list| list.split(' ').filter_map(|id| id.parse().ok()).collect::<Vec<_>>()).collect();
        family.extend(children);
        next += 1;
    }
    family
}

/// Fields 14 and 15 of proc(5): user and kernel mode. Field 2 is a name in brackets that may hold spaces.
fn cpu(process: &str) -> Duration {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    let after_name = stat.rsplit_once(')').map_or("", |(_, after)| after);
    let ticks = after_name.split_whitespace().skip(11).take(2).filter_map(|ticks| ticks.parse::<u32>().ok());
    TICK * ticks.sum::<u32>()
}

fn io(process: u32, name: &str) -> u64 {
    read_field(&format!("/proc/{process}/io"), name).unwrap_or_default()
}

/// Reads the number on the line that starts with `name`.
fn read_field(path: &str, name: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    value.split_whitespace().next()?.parse().ok()
}
