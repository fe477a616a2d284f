//! Property test over random inputs: no frequency cap is exceeded, no gap is too short, the recorded changes to the
//! outbox (the delivery queue) match the states of the sends, and no deferred send misses its wake time.
//!
//! A *send* is one message to one customer on one channel. `Fixture` is one in-memory customer, which takes each input
//! as a line of text and returns its decisions as lines.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::send::{OutboundMessage, SendState};
use baton_model::time::saturating_add;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;

use crate::lifecycle::next_wake;
use crate::testing::{Fixture, format_instant};

/// `once` is the fixture's at-most-once channel.
const CHANNELS: [&str; 3] = ["email", "sms", "once"];

/// The limits of the policy under test: messages per channel and local day, messages in any 24 hours, and the minimum
/// gap.
struct Limits {
    per_channel_daily: usize,
    global_rolling: usize,
    gap_minutes: u16,
}

impl Limits {
    fn policy(&self) -> String {
        format!(
            r#"policy {{"id": "caps", "applies_to": "all", "checks": [{{"frequency_cap": {{"scope": "channel", "limit": {}, "window": "calendar day"}}}}, {{"frequency_cap": {{"scope": "global", "limit": {}, "window": "rolling 24h", "look_ahead": "1h"}}}}, {{"min_gap": {{"gap": "{}m"}}}}]}}"#,
            self.per_channel_daily, self.global_rolling, self.gap_minutes
        )
    }

    /// Asserts, independently of the production code, that different messages were sent at least the gap apart. Sends
    /// with the same `enrolment` and `visit` are one message on several channels.
    fn assert_gaps_respected(&self, sends: &[OutboundMessage]) {
        let gap = SignedDuration::from_mins(i64::from(self.gap_minutes));
        for (index, one) in sends.iter().enumerate() {
            for other in &sends[index + 1..] {
                let is_same_message = (one.enrolment, one.visit) == (other.enrolment, other.visit);
                let apart = one.counted_at().zip(other.counted_at()).map(|(a, b)| a.duration_since(b).abs());
                assert!(
                    is_same_message || apart.is_none_or(|apart| apart >= gap),
                    "{} and {}",
                    send_name(one),
                    send_name(other)
                );
            }
        }
    }

    /// Asserts, independently of the production code, that the messages sent or in the outbox exceed neither cap.
    fn assert_caps_respected(&self, sends: &[OutboundMessage], at: Timestamp, zone: &TimeZone) {
        let day = |instant| zone.to_datetime(instant).date();
        let is_reserved = |send: &&OutboundMessage| send.has_cap_reservation();
        let since = saturating_add(at, -SignedDuration::from_hours(24));
        let recent = |send: &&OutboundMessage| send.counted_at().is_some_and(|counted| counted > since);
        let today = |send: &&OutboundMessage| send.counted_at().is_some_and(|counted| day(counted) == day(at));
        let used = sends.iter().filter(|send| is_reserved(send) || recent(send)).count();
        assert!(used <= self.global_rolling, "{used} of {} in 24 hours", self.global_rolling);
        for channel in CHANNELS {
            let on_channel = || sends.iter().filter(|send| send.kind.channel.as_str() == channel);
            let used = on_channel().filter(|send| is_reserved(send) || today(send)).count();
            assert!(used <= self.per_channel_daily, "{used} of {} on {channel} in a day", self.per_channel_daily);
        }
    }
}

/// The action and target for [`choose_input`], and the minutes since the previous input.
type RandomInput = (u8, u8, u16);

fn run_inputs(limits: &Limits, inputs: &[RandomInput]) {
    let zone = baton_model::time::zone("Europe/Berlin").unwrap();
    let mut fixture = Fixture::default();
    let mut script = vec![limits.policy()];
    let setup = [
        "message a priority=10 channels=email,sms on_capped=alternate",
        "message b priority=50 channels=sms",
        "message c priority=50 channels=email,sms,once strategy=all max_defer=6h",
        "message d priority=90 channels=email on_failed=alternate",
        "message e priority=99 channels=sms,email category=transactional",
        "2024-03-30T06:00Z zone Europe/Berlin",
    ];
    script.extend(setup.map(str::to_owned));
    for line in &script {
        fixture.run_line(line);
    }
    let mut outbox = BTreeSet::new();
    let mut unresolved_attempts: BTreeMap<String, i32> = BTreeMap::new();
    let mut visits = 1_u32;
    for (action, target, minutes) in inputs {
        let later = saturating_add(fixture.at, SignedDuration::from_mins(i64::from(*minutes)));
        // For a `wake` input, advance the clock exactly to the next timer.
        let wake = fixture.with_context(|ledger, context, _| next_wake(ledger, context)).filter(|_| action % 16 == 15);
        let at = wake.unwrap_or(later);
        let Some(input) = choose_input(&fixture, *action, *target, &mut visits) else {
            continue;
        };
        let line = format!("{}Z {input}", format_instant(at).trim_end_matches('Z'));
        script.push(line.clone());
        let output = fixture.run_line(&line);
        for output in &output {
            let send = output.split(' ').next().unwrap().to_owned();
            if output.ends_with("+outbox") {
                assert!(outbox.insert(send), "{output}: already in the outbox\n{}", script.join("\n"));
            } else if output.ends_with("-outbox") {
                assert!(outbox.remove(&send), "{output}: it was not in the outbox\n{}", script.join("\n"));
            }
        }
        if output.iter().any(|output| output.starts_with("granted")) {
            *unresolved_attempts.entry(target_send(&input)).or_default() += 1;
        } else if ["refused", "failed", "exhausted"].iter().any(|known| input.ends_with(known)) {
            *unresolved_attempts.entry(target_send(&input)).or_default() -= 1;
        }
        assert_invariants(limits, &fixture, &zone, outbox.len(), &script);
        let may_be_delivered =
            |send: &OutboundMessage| unresolved_attempts.get(&send_name(send)).is_some_and(|attempts| *attempts > 0);
        for send in fixture.ledger.sends().iter().filter(may_be_delivered) {
            let counts = send.has_cap_reservation() || send.counted_at().is_some();
            assert!(counts, "{} may have been delivered, but caps ignore it\n{}", send_name(&send), script.join("\n"));
        }
    }
}

/// Returns the name by which input lines refer to a send.
fn send_name(send: &OutboundMessage) -> String {
    format!("{}#{}/{}", send.kind.journey, send.visit, send.kind.channel)
}

/// Returns the name of the send in an input such as `permit a#2/sms`.
fn target_send(input: &str) -> String {
    input.split(' ').nth(1).unwrap().to_owned()
}

/// Maps random numbers to an input line. Returns `None` if the action has no suitable send.
fn choose_input(fixture: &Fixture, action: u8, target: u8, visits: &mut u32) -> Option<String> {
    let pending: Vec<_> = fixture.ledger.pending().collect();
    let pick_send = || pending.get(usize::from(target) % pending.len().max(1));
    let journey = ["a", "b", "c", "d", "e"][usize::from(target) % 5];
    match action % 16 {
        0..=3 => {
            *visits += 1;
            Some(format!("request {journey}#{visits}"))
        }
        4..=7 => pick_send().map(|send| format!("permit {}", send_name(send))),
        8..=11 => {
            let attempting = |send: &&&OutboundMessage| matches!(send.state, SendState::Attempting { .. });
            let send = pick_send().filter(attempting)?;
            let outcomes = ["accepted", "accepted", "refused", "failed", "unknown", "exhausted", "exhausted_unknown"];
            Some(format!("settle {} {}", send_name(send), outcomes[usize::from(target) % outcomes.len()]))
        }
        12 => pick_send().map(|send| format!("cancel {}", send_name(send))),
        13 => Some(if target.is_multiple_of(2) { "pause customer" } else { "resume" }.to_owned()),
        14 => Some(format!("epoch {}", 1 + *visits)),
        _ => Some("wake".to_owned()),
    }
}

fn assert_invariants(limits: &Limits, fixture: &Fixture, zone: &TimeZone, outbox_len: usize, script: &[String]) {
    let marketing: Vec<_> = fixture.ledger.sends().iter().filter(|send| send.kind.journey.as_str() != "e").collect();
    let assertions = std::panic::AssertUnwindSafe(|| {
        limits.assert_caps_respected(&marketing, fixture.at, zone);
        limits.assert_gaps_respected(&marketing);
        let released = |send: &&OutboundMessage| {
            matches!(send.state, SendState::Released { .. } | SendState::Attempting { hold: None, .. })
        };
        assert_eq!(fixture.ledger.pending().filter(released).count(), outbox_len, "sends in the outbox");
        for send in fixture.ledger.pending() {
            if let SendState::Deferred { wake, .. } = &send.state {
                assert!(wake.is_none_or(|wake| fixture.at < wake), "{} is still deferred after its wake time", send.id);
            }
        }
    });
    if let Err(panic) = std::panic::catch_unwind(assertions) {
        panic!("{panic:?} after\n{}", script.join("\n"));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_cap_is_ever_exceeded_and_no_gap_is_too_short(
        per_channel_daily in 0_usize..3,
        global_rolling in 0_usize..4,
        gap_minutes in prop_oneof![Just(1_u16), Just(45), Just(300)],
        inputs in prop::collection::vec((any::<u8>(), any::<u8>(), 0_u16..600), 1..120),
    ) {
        run_inputs(&Limits { per_channel_daily, global_rolling, gap_minutes }, &inputs);
    }
}
