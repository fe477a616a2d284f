//! State that accompanies documents: whether a broadcast (a one-off send) is cancelled or resumed, whether a segment
//! waits for a model to be trained, how the entries of an event source are numbered, and whether a measure has got
//! other buckets.
//!
//! A publish derives the states from the previous version and stores their changes beside the documents, so that both
//! are versioned, replicated and backed up together.

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::broadcast::BroadcastIntervention;
use baton_journey::definitions::Definitions;
use baton_journey::digest::DocumentDigest;
use baton_journey::document::DocumentKind;
use baton_journey::rebuild::SegmentRebuild;
use baton_journey::references::DocumentKey;
use baton_model::text_id::JourneyId;
use baton_storage::records::{BROADCAST_STATE, MEASURE_STATE, PublishedDocument, SEGMENT_STATE, SOURCE_STATE};
use jiff::Timestamp;

use super::requests::{ApplyRequest, BroadcastAction};

/// The kind, id and text of a stored state. An empty text deletes the state.
pub(super) type StateRow = (&'static str, String, String);

/// Sets the states in `next` that result from a request. Returns the broadcasts that the request cancels.
pub(super) fn advance(
    next: &mut Definitions,
    before: &Definitions,
    request: &ApplyRequest,
    deleted: &[DocumentKey],
    now: Timestamp,
) -> Vec<JourneyId> {
    next.set_rebuilds(next.rebuilds_after(before));
    next.entry_numbers = next
        .event_sources
        .iter()
        .filter_map(|(id, source)| Some((id.clone(), source.numbers_after(&*before.event_source(id.as_str())?)?)))
        .collect();
    let mut cancelled = Vec::new();
    for (id, journey) in &before.journeys {
        let Some(broadcast) = journey.entry.broadcast() else { continue };
        let action = match &request.broadcast {
            Some((named, action)) if named == id => *action,
            _ if deleted.contains(&(DocumentKind::Journey, id.to_string()))
                && !request.finished.contains(id.as_str()) =>
            {
                BroadcastAction::Cancel
            }
            _ => continue,
        };
        let resumed_at = match (action, before.is_cancelled(id)) {
            (BroadcastAction::Cancel, _) => {
                cancelled.push(id.clone());
                None
            }
            (BroadcastAction::Resume, true) => Some(now),
            (BroadcastAction::Resume, false) => continue,
        };
        next.interventions.insert(id.clone(), BroadcastIntervention { start: broadcast.start, resumed_at });
    }
    cancelled
}

/// Restarts the results of the measures whose buckets differ from those `before`.
pub(super) fn restart_histograms(next: &mut Definitions, before: &Definitions) {
    next.changed_buckets.clone_from(&before.changed_buckets);
    for (id, measure) in &next.measures {
        if before.measures.get(id).is_some_and(|old| old.bounds != measure.bounds) {
            next.changed_buckets.insert(id.clone(), next.version.0);
        }
    }
}

/// The rows of the states that differ between two versions.
pub(super) fn rows(before: &Definitions, next: &Definitions) -> Vec<StateRow> {
    let old = encode_states(before);
    let new = encode_states(next);
    let changed: BTreeSet<_> = old.keys().chain(new.keys()).filter(|key| old.get(key) != new.get(key)).collect();
    changed.into_iter().map(|key| (key.0, key.1.to_owned(), new.get(key).cloned().unwrap_or_default())).collect()
}

/// Sets a state from its newest row, if there is one. Ignores other kinds, and returns `None` for a malformed row.
pub(super) fn read(set: &mut Definitions, kind: &str, id: &str, row: Option<&PublishedDocument>) -> Option<()> {
    match (kind, row.filter(|row| !row.is_deletion())) {
        (BROADCAST_STATE, None) => {
            set.interventions.remove(id);
        }
        (SEGMENT_STATE, None) => {
            set.rebuilds.remove(id);
        }
        (BROADCAST_STATE, Some(row)) => {
            let (state, start) = row.text.split_once(' ')?;
            let start = DocumentDigest(u128::from_str_radix(start, 16).ok()?);
            let resumed_at = (state == "resumed").then_some(row.published_at);
            set.interventions.insert(id.parse().ok()?, BroadcastIntervention { start, resumed_at });
        }
        (SEGMENT_STATE, Some(row)) => {
            set.rebuilds.insert(
                id.parse().ok()?,
                if row.text == "frozen" { SegmentRebuild::Frozen } else { SegmentRebuild::Unbuilt },
            );
        }
        (SOURCE_STATE, None) => {
            set.entry_numbers.remove(id);
        }
        (SOURCE_STATE, Some(row)) => {
            set.entry_numbers.insert(
                id.parse().ok()?,
                row.text.split(' ').map(|number| number.parse().ok()).collect::<Option<_>>()?,
            );
        }
        (MEASURE_STATE, None) => {
            set.changed_buckets.remove(id);
        }
        (MEASURE_STATE, Some(row)) => {
            set.changed_buckets.insert(id.parse().ok()?, row.text.parse().ok()?);
        }
        _ => {}
    }
    Some(())
}

fn encode_states(set: &Definitions) -> BTreeMap<(&'static str, &str), String> {
    let broadcasts = set.interventions.iter().map(|(id, BroadcastIntervention { start, resumed_at })| {
        let state = if resumed_at.is_some() { "resumed" } else { "cancelled" };
        ((BROADCAST_STATE, id.as_str()), format!("{state} {start}"))
    });
    let segments = set.rebuilds.iter().map(|(id, rebuild)| {
        let state = match rebuild {
            SegmentRebuild::Frozen => "frozen",
            SegmentRebuild::Unbuilt => "unbuilt",
        };
        ((SEGMENT_STATE, id.as_str()), state.to_owned())
    });
    let sources = set.entry_numbers.iter().map(|(id, numbers)| {
        ((SOURCE_STATE, id.as_str()), numbers.iter().map(usize::to_string).collect::<Vec<_>>().join(" "))
    });
    let measures = set.changed_buckets.iter().map(|(id, since)| ((MEASURE_STATE, id.as_str()), since.to_string()));
    broadcasts.chain(segments).chain(sources).chain(measures).collect()
}

#[cfg(test)]
mod tests {
    use baton_model::ids::DefinitionsVersion;

    use super::*;

    #[test]
    fn stored_states_round_trip() {
        let empty = Definitions::empty();
        for (kind, text, is_cancelled) in [
            ("BroadcastState", "cancelled 000000000000000000000000000000ff", true),
            ("BroadcastState", "resumed 000000000000000000000000000000ff", false),
            ("SegmentState", "frozen", false),
            ("SegmentState", "unbuilt", false),
            ("MeasureState", "255", false),
        ] {
            let row = PublishedDocument {
                kind: kind.to_owned(),
                id: "a".to_owned(),
                version: DefinitionsVersion(1),
                published_at: Timestamp::UNIX_EPOCH,
                schema: 1,
                file: String::new(),
                first_line: 1,
                text: text.to_owned(),
                authorship: None,
            };
            let mut set = empty.clone();
            read(&mut set, kind, "a", Some(&row)).unwrap();
            assert_eq!(set.is_cancelled(&"a".parse().unwrap()), is_cancelled);
            assert_eq!(rows(&empty, &set), [(kind, "a".to_owned(), text.to_owned())]);
            assert_eq!(rows(&set, &empty), [(kind, "a".to_owned(), String::new())]);
            read(&mut set, kind, "a", None).unwrap();
            assert_eq!(rows(&empty, &set), []);
        }
    }
}
