//! `--stale`, which reads from any replica and reports how old the result may be.

use baton_wire::pb::google::Duration;
use baton_wire::pb::v1::Staleness;

/// Whether an answer may be stale.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct StaleArgs {
    /// Read from any replica without contacting the leader, and report how stale the result may be
    #[arg(long)]
    pub(super) stale: bool,
}

/// Returns the note about staleness to print below a result.
pub(super) fn note(staleness: Option<&Staleness>) -> String {
    match staleness {
        None => String::new(),
        Some(Staleness { at_most: Some(Duration { seconds, nanos }) }) => {
            format!("\nstale: changes from the last {seconds}.{:03} s may be missing", nanos / 1_000_000)
        }
        Some(Staleness { at_most: None }) => {
            "\nstale: any change may be missing; the node has not seen a leader since it started".to_owned()
        }
    }
}

/// Returns the greater staleness. An unknown age counts as the greatest.
pub(super) fn older(one: Option<Staleness>, other: Option<Staleness>) -> Option<Staleness> {
    let age = |staleness: &Staleness| staleness.at_most.map_or((i64::MAX, 0), |age| (age.seconds, age.nanos));
    one.into_iter().chain(other).max_by_key(age)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn staleness_ms(millis: Option<i64>) -> Staleness {
        let duration = |millis: i64| Duration {
            seconds: millis / 1_000,
            nanos: i32::try_from(millis % 1_000).unwrap() * 1_000_000,
        };
        Staleness { at_most: millis.map(duration) }
    }

    #[test]
    fn note_shows_the_maximum_age() {
        let cases = [
            (None, ""),
            (Some(staleness_ms(Some(1_050))), "\nstale: changes from the last 1.050 s may be missing"),
            (
                Some(staleness_ms(None)),
                "\nstale: any change may be missing; the node has not seen a leader since it started",
            ),
        ];
        for (staleness, expected) in cases {
            assert_eq!(note(staleness.as_ref()), expected);
        }
    }

    #[test]
    fn a_list_is_as_old_as_its_oldest_page() {
        assert_eq!(older(None, None), None);
        assert_eq!(older(None, Some(staleness_ms(Some(5)))), Some(staleness_ms(Some(5))));
        assert_eq!(
            older(Some(staleness_ms(Some(1_100))), Some(staleness_ms(Some(900)))),
            Some(staleness_ms(Some(1_100)))
        );
        assert_eq!(older(Some(staleness_ms(None)), Some(staleness_ms(Some(900)))), Some(staleness_ms(None)));
    }
}
