//! What journeys have done, in numbers.
//!
//! ```text
//! decision ─▶ facts ─▶ one journal entry for each batch ─▶ folded into totals, days and hours ─▶ a table, as a query asks
//! ```
//!
//! Every figure is a sum, so parts can be added in any order: batches, periods, shards, nodes. What holds at the moment, such as how many wait
//! on a step, is a sum too: of ones and minus ones.

mod experiment;
mod figure;
mod journal;
mod period;
mod table;

pub use experiment::{Arm, Experiment, Finding, Lift};
pub use figure::{Amount, Counts, Fact, Figure, Measure, Subject, Variant};
pub use journal::{Depth, JournalEntry, Page, pages};
pub use period::{Calendar, Grain, Period};
pub use table::{By, Group, Query, Sum, Table};
