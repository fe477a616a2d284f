//! Keeps the latest log lines in memory for diagnostics, because standard error may be redirected anywhere.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tracing_subscriber::fmt::MakeWriter;

/// The buffer's size, enough for a few thousand lines. The oldest are dropped.
const BYTES_MAX: usize = 2 << 20;

/// A bounded buffer of log lines, each a JSON object.
#[derive(Debug)]
pub(super) struct RecentLogs {
    lines: Mutex<Lines>,
    bytes_max: usize,
}

#[derive(Debug)]
struct Lines {
    lines: VecDeque<String>,
    bytes: usize,
}

/// The buffer of this process.
pub(super) static RECENT: RecentLogs = RecentLogs::new(BYTES_MAX);

/// The last lines that were logged in this process, oldest first, each a JSON object. They name customers by pseudonym.
pub fn recent() -> Vec<String> {
    RECENT.lines().lines.iter().cloned().collect()
}

impl RecentLogs {
    const fn new(bytes_max: usize) -> Self {
        Self { lines: Mutex::new(Lines { lines: VecDeque::new(), bytes: 0 }), bytes_max }
    }

    fn lines(&self) -> MutexGuard<'_, Lines> {
        // A panic cannot leave the buffer inconsistent.
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, line: String) {
        let mut kept = self.lines();
        kept.bytes += line.len();
        kept.lines.push_back(line);
        while kept.bytes > self.bytes_max {
            let Some(oldest) = kept.lines.pop_front() else { break };
            kept.bytes -= oldest.len();
        }
    }
}

impl MakeWriter<'_> for &'static RecentLogs {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        self
    }
}

impl Write for &'static RecentLogs {
    /// Stores one line. The formatter writes each line in a single call.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.push(String::from_utf8_lossy(line).trim_end().to_owned());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_lines_stay() {
        let recent = RecentLogs::new(10);
        for line in ["one", "two", "three", "four"] {
            recent.push(line.to_owned());
        }
        assert_eq!(recent.lines().lines, ["three", "four"]);
        recent.push("longer than everything".to_owned());
        let kept = recent.lines();
        assert_eq!((kept.lines.len(), kept.bytes), (0, 0));
    }
}
