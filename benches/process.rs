//! What Linux reports of another process.

use anyhow::Context;

/// The ticks a second in which Linux tells the time of a process.
const TICKS: f64 = 100.0;

/// CPU time in user and system mode, of all its threads.
pub fn processor_seconds(process: u32) -> anyhow::Result<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat"))?;
    let fields = stat.rsplit_once(')').context("it has no name")?.1.split_whitespace();
    Ok(fields.skip(11).take(2).map(str::parse::<f64>).sum::<Result<f64, _>>()? / TICKS)
}

/// The number in the line `name:` of one of its files in `/proc`.
pub fn reported(process: u32, file: &str, name: &str) -> anyhow::Result<f64> {
    let text = std::fs::read_to_string(format!("/proc/{process}/{file}"))?;
    let number = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')?.split_whitespace().next());
    Ok(number.with_context(|| format!("`{file}` has no `{name}`"))?.parse()?)
}
