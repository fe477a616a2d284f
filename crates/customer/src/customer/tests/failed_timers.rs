//! Tests how enrolments and segments recover after the decision for a timer or a call's response has failed, and what
//! happens to a timer that a publish has made obsolete.
//!
//! A failed command is *set aside* as a dead letter, and its enrolment is *faulted* until an operator resumes the
//! customer. Three failures within a minute *park* the customer, which suspends all their decisions. `Fixture` is one
//! in-memory customer with published documents and a manual clock.

use baton_model::decision::DecisionOutcome;

use super::*;

/// A segment and a journey that the customer leaves two days after their last sign-up. The journey would otherwise wait
/// until its `max_age` of four days.
const EXIT_WHEN_INACTIVE: &str = "kind: Segment
id: recent
rule: {did: {event: Signed Up, within: 2d}}
---
kind: Journey
id: patient
category: transactional
entry: {event: Signed Up}
exit: [{when: {not: {did: {event: Signed Up, within: 2d}}}, reason: quiet}]
limits: {max_age: 4d}
steps:
  - {id: first, delay: {for: 1d}}
  - {id: wait, delay: {for: 9d}}
";

impl Fixture {
    fn from_documents(text: &str) -> Self {
        let mut fixture = Self::new();
        fixture.library = DefinitionsLibrary::new();
        fixture.library.insert(Arc::new(publish(text, 1)));
        fixture
    }

    fn apply_after_hours(&mut self, hours: i64, command: CustomerCommand) -> Decision {
        self.now += SignedDuration::from_hours(hours);
        self.apply(command)
    }
}

/// Returns the command that records a failed timer decision as the dead letter `id`.
fn failed_wake(id: &str) -> CustomerCommand {
    CustomerCommand::SetAside { failed: Box::new(CustomerCommand::Wake), dead_letter: id.to_owned() }
}

fn exit_reasons(decision: &Decision) -> Vec<&str> {
    let exit = decision.records.iter().filter_map(|record| match &record.verdict {
        DecisionOutcome::Exited { reason, .. } => Some(reason.as_str()),
        _ => None,
    });
    exit.collect()
}

#[test]
fn exit_rules_still_apply_after_a_failed_timer() {
    let mut fixture = Fixture::from_documents(EXIT_WHEN_INACTIVE);
    fixture.apply(sign_up("m1"));
    fixture.apply_after_hours(25, failed_wake("letter-1"));
    assert_eq!(exit_reasons(&fixture.apply_after_hours(1, resume())), [""; 0]);
    assert_eq!(exit_reasons(&fixture.apply_after_hours(22, CustomerCommand::Wake)), ["quiet"]);
}

#[test]
fn max_age_still_applies_after_a_failed_timer() {
    let mut fixture =
        Fixture::from_documents(&EXIT_WHEN_INACTIVE.replace("within: 2d}}}, reason", "within: 9d}}}, reason"));
    fixture.apply(sign_up("m1"));
    fixture.apply_after_hours(25, failed_wake("letter-1"));
    assert_eq!(exit_reasons(&fixture.apply_after_hours(80, resume())), ["max_age"]);
}

#[test]
fn a_segment_whose_timer_failed_is_evaluated_on_resume() {
    let mut fixture = Fixture::from_documents(EXIT_WHEN_INACTIVE);
    fixture.apply(sign_up("m1"));
    fixture.now += SignedDuration::from_hours(50);
    for dead_letter in ["letter-1", "letter-2", "letter-3"] {
        fixture.apply(failed_wake(dead_letter));
    }
    assert!(
        fixture.customer.sections().segments.members.len() == 1
            && fixture.customer.parked(DefinitionsVersion(1)).is_some()
    );
    let resumed = fixture.apply(resume());
    assert!(resumed.memberships.iter().any(|change| !change.entered), "{resumed:?}");
}

/// If the obsolete timer stayed armed, the shard would wake the customer in an endless loop.
#[test]
fn a_timer_made_obsolete_by_a_publish_is_disarmed_when_it_fires() {
    let mut fixture = Fixture::new();
    fixture.apply(sign_up("m1"));
    let longer = JOURNEY.replace("steps:", "running: {policy: follow}\nsteps:").replace("1d", "3d");
    fixture.library.insert(Arc::new(publish(&longer, 2)));
    let decision = fixture.apply_after_hours(25, CustomerCommand::Wake);
    let is_step_disarmed =
        |change: &TimerChange| matches!(change, TimerChange::Disarm { timer: TimerKey::Step(_), .. });
    assert!(decision.timers.iter().any(is_step_disarmed), "{decision:?}");
    assert_eq!(exit_reasons(&fixture.apply_after_hours(48, CustomerCommand::Wake)), ["completed"]);
}

/// A journey that calls an HTTP service, and goes to the step `stranger` on a 4xx response.
const CALL_JOURNEY: &str = "kind: Journey
id: check
category: transactional
entry: {event: Signed Up}
steps:
  - {id: ask, call: {method: GET, url: \"https://crm.example.com/\", timeout: 1h, on_4xx: stranger}}
  - {id: known, exit: known}
  - {id: stranger, delay: {for: 1d}}
";

#[test]
fn a_call_response_recorded_after_a_failure_continues_the_journey_on_resume() {
    let mut fixture = Fixture::from_documents(CALL_JOURNEY);
    let [OutboxChange::Release(send)] = fixture.apply(sign_up("m1")).outbox[..] else { panic!("expected one call") };
    fixture.apply(CustomerCommand::Permit { send, epoch: Epoch(1) });
    let outcome = AttemptOutcome::Responded(properties([("status", Value::from(404))]));
    let noted = CustomerCommand::NoteOutcome { send, attempt: None, outcome, provider_reply: ProviderReply::default() };
    assert_eq!(fixture.apply(noted).response, CommandResponse::Done);
    let step = |fixture: &Fixture| {
        fixture.customer.sections().enrolments.live.values().next().unwrap().position.step.to_string()
    };
    assert!(matches!(fixture.waiting(), Some(WaitState::Faulted { .. })) && step(&fixture) == "stranger");
    fixture.apply(resume());
    assert!(matches!(fixture.waiting(), Some(WaitState::Until { .. })) && step(&fixture) == "stranger");
}
