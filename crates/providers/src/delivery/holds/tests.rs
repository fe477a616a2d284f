//! Tests of when a provider holds a journey, and when it lets a probe through.

use super::*;

fn at(second: u64) -> MachineTime {
    MachineTime(Duration::from_secs(second))
}

fn news() -> JourneyId {
    "news".parse().unwrap()
}

/// Records the reply to a message for recipient `number`, where `ok` is an acceptance. Returns whether it must wait.
fn reply(holds: &mut JourneyHolds, number: usize, text: &str) -> bool {
    let outcome = match text {
        "ok" => ProviderOutcome::Accepted { provider_message_id: None },
        _ => ProviderOutcome::FailedPermanently { reason: text.to_owned() },
    };
    let recipient = format!("c{number}").parse().unwrap();
    holds.record(&news(), (&recipient, &format!("C{number}@example.org")), &outcome, at(0))
}

fn is_held_after(replies: impl Fn(usize) -> (usize, String)) -> bool {
    let mut holds = JourneyHolds::default();
    for (recipient, text) in (0..RECIPIENTS_MAX).map(replies) {
        assert!(!reply(&mut holds, recipient, &text));
    }
    holds.hold(&news()).is_some()
}

#[test]
fn only_one_reply_for_ten_recipients_in_a_row_holds_a_journey() {
    let quota = "554 5.2.0 SubmissionQuotaExceededException;";
    assert!(is_held_after(|number| (number, quota.to_owned())));
    assert!(is_held_after(|number| (number, format!("{quota} [Hostname=AM{number}PR03.outlook.example]"))));
    assert!(!is_held_after(|number| (number.min(8), quota.to_owned())), "a recipient counts once");
    assert!(!is_held_after(|number| (number, if number == 3 { "ok" } else { quota }.to_owned())));
    assert!(!is_held_after(|number| (number, format!("554 5.2.{} refused", number % 2))));
    assert!(!is_held_after(|number| (number, format!("550 <c{number}@example.org> is not verified"))));
    assert!(!is_held_after(|number| (number, "550 no such user".to_owned())));
}

#[test]
fn a_held_journey_waits_until_a_probe_is_accepted() {
    let mut holds = JourneyHolds::default();
    for number in 0..RECIPIENTS_MAX {
        reply(&mut holds, number, "554 paused");
    }
    assert!(reply(&mut holds, 20, "554 paused"), "a further refusal costs no message");
    assert!(!reply(&mut holds, 21, "550 no such user"), "a probe can still fail for its own reason");
    assert_eq!(holds.hold(&news()), Some((HoldCause::Provider, at(10))));
    assert_eq!(holds.hold(&"receipt".parse().unwrap()), None);
    for (now, next) in [(10, 20), (400, 500), (10_000, 10_300)] {
        holds.admit(&news(), at(now));
        assert_eq!(holds.hold(&news()).unwrap().1, at(now + 2), "a probe that makes no request is soon replaced");
        holds.begin_request(&news(), at(now));
        assert_eq!(holds.hold(&news()).unwrap().1, at(next));
    }
    reply(&mut holds, 22, "ok");
    assert_eq!(holds.hold(&news()), None);
}

#[test]
fn the_clusters_hold_replaces_that_of_the_node() {
    let mut holds = JourneyHolds::default();
    for number in 0..RECIPIENTS_MAX {
        reply(&mut holds, number, "554 paused");
    }
    assert_eq!(holds.refused().count(), 1);
    let imposed = || [(news(), HoldCause::Reputation)].into();
    holds.impose(imposed(), at(0));
    assert_eq!(holds.refused().count(), 0);
    assert!(reply(&mut holds, 1, "554 paused"), "a refused probe waits, also after a restart");
    reply(&mut holds, 2, "ok");
    holds.impose(imposed(), at(5));
    assert_eq!(holds.hold(&news()), Some((HoldCause::Reputation, at(10))));
    holds.impose(BTreeMap::new(), at(6));
    assert_eq!(holds.hold(&news()), None);
}
