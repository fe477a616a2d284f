//! Checks whether a register's history is linearizable, by exhaustive search (Wing and Gong 1993, with the memoisation
//! of Lowe 2017).
//!
//! Each value is written at most once. An unfinished write may take effect at any time after it began, or never. A read
//! of the current value is always ordered next: it changes nothing, so this excludes no valid order.

use std::collections::HashSet;

/// What was done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RegisterAction {
    /// This value was set.
    Write(u64),
    /// This value was read. `None` means that the register was unset.
    Read(Option<u64>),
}

/// One operation. Beginnings and ends are ordered by one clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RegisterOperation {
    pub(super) action: RegisterAction,
    pub(super) begin: u64,
    /// `None` if the outcome is unknown.
    pub(super) end: Option<u64>,
}

/// Checks the history. The error lists the operations that could not be ordered at the deepest point of the search.
pub(super) fn check(history: &[RegisterOperation]) -> Result<(), String> {
    let mut search = Search::new(history);
    if search.find_order() { Ok(()) } else { Err(search.describe_failure()) }
}

struct Search {
    operations: Vec<RegisterOperation>,
    /// Whether each operation is in the current partial order.
    taken: Vec<bool>,
    remaining: usize,
    value: Option<u64>,
    seen: HashSet<(Vec<u64>, Option<u64>)>,
    furthest: (usize, Option<u64>, Vec<RegisterOperation>),
}

impl Search {
    fn new(history: &[RegisterOperation]) -> Self {
        let is_seen =
            |value: u64| history.iter().any(|operation| operation.action == RegisterAction::Read(Some(value)));
        // An unfinished write that no read observed can be left out.
        let matters = |operation: &&RegisterOperation| match operation.action {
            RegisterAction::Write(value) => operation.end.is_some() || is_seen(value),
            RegisterAction::Read(_) => operation.end.is_some(),
        };
        let mut operations: Vec<RegisterOperation> = history.iter().filter(matters).copied().collect();
        operations.sort_by_key(|operation| operation.begin);
        let left = operations.iter().filter(|operation| operation.end.is_some()).count();
        let taken = vec![false; operations.len()];
        Self {
            operations,
            taken,
            remaining: left,
            value: None,
            seen: HashSet::new(),
            furthest: (usize::MAX, None, Vec::new()),
        }
    }

    /// Returns whether a valid order exists. The depth-first search has an explicit stack, because long histories would
    /// overflow the thread's.
    fn find_order(&mut self) -> bool {
        let mut path: Vec<SearchStep> = vec![self.enter()];
        while let Some(step) = path.last_mut() {
            if self.remaining == 0 {
                return true;
            }
            if let Some(choice) = step.choices.pop() {
                let before = self.value;
                self.take(choice);
                path.push(SearchStep { undo: Some((choice, before)), ..self.enter() });
            } else {
                let step = path.pop().unwrap_or_default();
                self.leave(&step);
            }
        }
        false
    }

    /// Orders the reads of the current value, and returns the writes that may follow. There are none if this state was
    /// visited before.
    fn enter(&mut self) -> SearchStep {
        let mut reads = Vec::new();
        let fits = |search: &Self, at: &usize| search.operations[*at].action == RegisterAction::Read(search.value);
        while let Some(read) = self.candidates().into_iter().find(|at| fits(self, at)) {
            self.take(read);
            reads.push(read);
        }
        let candidates = self.candidates();
        if self.remaining < self.furthest.0 {
            self.furthest = (self.remaining, self.value, candidates.iter().map(|at| self.operations[*at]).collect());
        }
        let is_new = self.seen.insert((self.key(), self.value));
        let is_write = |at: &usize| matches!(self.operations[*at].action, RegisterAction::Write(_));
        let choices = if is_new { candidates.into_iter().filter(is_write).collect() } else { Vec::new() };
        SearchStep { undo: None, reads, choices }
    }

    /// Returns the remaining operations that began before any other remaining one ended.
    fn candidates(&self) -> Vec<usize> {
        let open = || self.operations.iter().enumerate().filter(|(at, _)| !self.taken[*at]);
        let bound = open().filter_map(|(_, operation)| operation.end).min().unwrap_or(u64::MAX);
        open().filter(|(_, operation)| operation.begin < bound).map(|(at, _)| at).collect()
    }

    fn take(&mut self, at: usize) {
        self.taken[at] = true;
        self.remaining -= usize::from(self.operations[at].end.is_some());
        if let RegisterAction::Write(value) = self.operations[at].action {
            self.value = Some(value);
        }
    }

    fn leave(&mut self, step: &SearchStep) {
        let writes = step.undo.map(|(write, _)| write);
        for at in step.reads.iter().copied().chain(writes) {
            self.taken[at] = false;
            self.remaining += usize::from(self.operations[at].end.is_some());
        }
        if let Some((_, before)) = step.undo {
            self.value = before;
        }
    }

    fn key(&self) -> Vec<u64> {
        let bits = |chunk: &[bool]| chunk.iter().fold(0, |bits, taken| bits << 1 | u64::from(*taken));
        self.taken.chunks(64).map(bits).collect()
    }

    fn describe_failure(&self) -> String {
        let (left, value, stuck) = &self.furthest;
        format!("{left} operations are left, {value:?} is written, and none of these can be next: {stuck:?}")
    }
}

#[derive(Default)]
struct SearchStep {
    /// The write that led here, and what was written before.
    undo: Option<(usize, Option<u64>)>,
    reads: Vec<usize>,
    choices: Vec<usize>,
}

#[cfg(test)]
mod tests;
