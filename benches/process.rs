//! What Linux reports of another process.

use std::io;

/// The ticks a second in which Linux tells the time of a process.
const TICKS: f64 = 100.0;

/// CPU time in user and system mode, of all its threads.
pub fn processor_seconds(process: u32) -> io::Result<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat"))?;
    let fields = stat.rsplit_once(')').ok_or_else(|| io::Error::other("it has no name"))?.1.split_whitespace();
    let ticks: Result<f64, _> = fields.skip(11).take(2).map(str::parse::<f64>).sum();
    Ok(ticks.map_err(io::Error::other)? / TICKS)
}

/// The number in the line `name:` of one of its files in `/proc`.
pub fn reported(process: u32, file: &str, name: &str) -> io::Result<f64> {
    let text = std::fs::read_to_string(format!("/proc/{process}/{file}"))?;
    let number = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')?.split_whitespace().next());
    number.and_then(|number| number.parse().ok()).ok_or_else(|| io::Error::other(format!("`{file}` has no `{name}`")))
}
