//! Reads another process's resource usage from `/proc`.

use std::io;

/// The unit of CPU times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// CPU time in user and system mode, of all its threads.
pub fn processor_seconds(process: u32) -> io::Result<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat"))?;
    let fields = stat.rsplit_once(')').ok_or_else(|| io::Error::other("it has no name"))?.1.split_whitespace();
    let ticks: Result<f64, _> = fields.skip(11).take(2).map(str::parse::<f64>).sum();
    Ok(ticks.map_err(io::Error::other)? / TICKS_PER_SECOND)
}

/// The number in the line `name:` of one of its files in `/proc`.
pub fn read_proc_value(process: u32, file: &str, name: &str) -> io::Result<f64> {
    let text = std::fs::read_to_string(format!("/proc/{process}/{file}"))?;
    let number = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')?.split_whitespace().next());
    number.and_then(|number| number.parse().ok()).ok_or_else(|| io::Error::other(format!("`{file}` has no `{name}`")))
}
