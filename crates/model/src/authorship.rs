//! Who made a revision of a document, which file owns the document, and which edits the revision contains.
//!
//! An *edit* is a change that does not come from the files that own the document. Files can be deployed to several
//! clusters, so the edits that they have seen form a version vector with one entry for each cluster.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::ids::{ClusterId, DefinitionsVersion};

/// The location of documents that were read from a pipe.
pub const STANDARD_INPUT: &str = "/dev/stdin";

/// The most clusters whose edits a revision records. Files need not have seen the edits of further clusters to replace
/// it, unless they are deployed to that cluster.
const CLUSTERS_MAX: usize = 16;

/// The record of one revision.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DocumentAuthorship {
    /// Who made the change.
    pub by: String,
    /// The location of the file that it came from, or the tool that made it.
    pub source: String,
    /// The location of the file that owns the document; empty if there is none.
    pub owner: String,
    /// What the owner must have seen to replace this revision.
    pub edits: EditMarks,
}

/// The newest edit of one document in each cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EditMarks {
    /// The marks, by the cluster in which the edit was made.
    pub by_cluster: BTreeMap<ClusterId, EditMark>,
}

/// Stands for a revision and all before it. It needs both fields, because a restored cluster can use a version's number
/// again, and several versions can have the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EditMark {
    /// The version that published the revision.
    pub version: DefinitionsVersion,
    /// When that version was published.
    pub published_at: Timestamp,
}

impl EditMarks {
    /// Adds an edit. The result does not depend on the order of additions.
    pub fn add(&mut self, cluster: ClusterId, mark: EditMark) {
        let known = self.by_cluster.entry(cluster).or_insert(mark);
        known.version = known.version.max(mark.version);
        known.published_at = known.published_at.max(mark.published_at);
    }

    /// Whether these marks stand for all edits that `other` does.
    pub fn includes(&self, other: &Self) -> bool {
        other.by_cluster.iter().all(|(cluster, mark)| {
            let known = self.by_cluster.get(cluster);
            known.is_some_and(|known| known.version >= mark.version && known.published_at >= mark.published_at)
        })
    }

    /// Returns the marks to store in `cluster`, which always include its own.
    #[must_use]
    pub fn bounded(mut self, cluster: ClusterId) -> Self {
        let own = self.by_cluster.remove_entry(&cluster);
        Self { by_cluster: own.into_iter().chain(self.by_cluster).take(CLUSTERS_MAX).collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks(entries: &[(u128, u64, i64)]) -> EditMarks {
        let mut marks = EditMarks::default();
        for &(cluster, version, second) in entries {
            let published_at = Timestamp::from_second(second).unwrap();
            marks.add(ClusterId(cluster), EditMark { version: DefinitionsVersion(version), published_at });
        }
        marks
    }

    #[test]
    fn edit_marks_include_only_earlier_edits_of_the_same_cluster() {
        let seen = marks(&[(1, 10, 100), (1, 4, 40), (2, 3, 30)]);
        for (edit, expected, case) in [
            ((1, 10, 100), true, "the same edit"),
            ((2, 2, 20), true, "an earlier one"),
            ((1, 11, 100), false, "a later one under a clock that stands still"),
            ((1, 8, 200), false, "one after a restore"),
            ((3, 1, 10), false, "one in another cluster"),
        ] {
            assert_eq!(seen.includes(&marks(&[edit])), expected, "{case}");
        }
    }

    #[test]
    fn bounded_edit_marks_keep_those_of_the_cluster() {
        let many: Vec<_> = (1..=40).map(|cluster| (cluster, 1, 1)).collect();
        let stored = marks(&many).bounded(ClusterId(40));
        assert_eq!(stored.by_cluster.len(), CLUSTERS_MAX);
        assert!(stored.includes(&marks(&[(40, 1, 1)])));
    }
}
