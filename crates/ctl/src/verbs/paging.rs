//! Page sizes and `--limit` for commands that print lists.

use std::fmt::Display;

use serde_json::{Map, Value, json};

/// The number of entries requested per call.
pub(super) const PAGE_SIZE: i32 = 500;

/// How many entries are shown when nobody says: enough for a look, and no flood.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct LimitArgs {
    /// Maximum number of results to show; 0 shows all
    #[arg(long, value_name = "COUNT", default_value_t = 1_000)]
    limit: usize,
}

impl LimitArgs {
    /// Whether this number of entries reaches the limit.
    pub(super) fn is_reached_by(&self, entries: usize) -> bool {
        self.limit > 0 && entries >= self.limit
    }

    /// Truncates `entries` to the limit. Returns whether the limit was reached.
    pub(super) fn truncate_if_reached<T>(&self, entries: &mut Vec<T>) -> bool {
        let is_reached = self.is_reached_by(entries.len());
        if is_reached {
            entries.truncate(self.limit);
        }
        is_reached
    }

    /// Returns the note to print below a truncated list.
    pub(super) fn note(&self, is_truncated: bool, what: impl Display) -> String {
        if !is_truncated {
            return String::new();
        }
        format!("\nlist of {what} truncated to the first {}; use --limit 0 to show all", self.limit)
    }
}

/// A list as one JSON object, so that it can grow further fields.
pub(super) fn list(name: &str, entries: impl IntoIterator<Item = Value>, is_truncated: bool) -> Value {
    let mut object = Map::new();
    object.insert(name.to_owned(), entries.into_iter().collect());
    if is_truncated {
        object.insert("truncated".to_owned(), json!(true));
    }
    object.into()
}
