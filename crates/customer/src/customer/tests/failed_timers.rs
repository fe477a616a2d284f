//! What becomes of those whose timers failed or were taken away by other documents, and of those about whom nobody could decide.

use baton_model::decision::DecisionOutcome;

use super::*;

/// Waits for five days, unless nothing is heard for two.
const QUIET: &str = "kind: Segment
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

impl Bench {
    fn of(text: &str) -> Self {
        let mut bench = Self::new();
        bench.library = Library::new();
        bench.library.insert(Arc::new(publish(text, 1)));
        bench
    }

    fn after_hours(&mut self, hours: i64, command: Command) -> Decision {
        self.now += SignedDuration::from_hours(hours);
        self.apply(command)
    }
}

fn set_aside(id: &str) -> Command {
    Command::SetAside { failed: Box::new(Command::Wake), dead_letter: id.to_owned() }
}

fn exits(decision: &Decision) -> Vec<&str> {
    let exit = decision.records.iter().filter_map(|record| match &record.verdict {
        DecisionOutcome::Exited { reason, .. } => Some(reason.as_str()),
        _ => None,
    });
    exit.collect()
}

#[test]
fn an_enrolment_whose_timer_failed_still_leaves_when_a_rule_says_so() {
    let mut bench = Bench::of(QUIET);
    bench.apply(sign_up("m1"));
    bench.after_hours(25, set_aside("letter-1"));
    assert_eq!(exits(&bench.after_hours(1, resume())), [""; 0]);
    assert_eq!(exits(&bench.after_hours(22, Command::Wake)), ["quiet"]);
}

#[test]
fn an_enrolment_whose_timer_failed_is_too_old_when_it_would_have_been() {
    let mut bench = Bench::of(&QUIET.replace("within: 2d}}}, reason", "within: 9d}}}, reason"));
    bench.apply(sign_up("m1"));
    bench.after_hours(25, set_aside("letter-1"));
    assert_eq!(exits(&bench.after_hours(80, resume())), ["max_age"]);
}

#[test]
fn a_segment_whose_timer_failed_is_looked_at_when_somebody_resumes() {
    let mut bench = Bench::of(QUIET);
    bench.apply(sign_up("m1"));
    bench.now += SignedDuration::from_hours(50);
    for letter in ["letter-1", "letter-2", "letter-3"] {
        bench.apply(set_aside(letter));
    }
    assert!(
        bench.customer.sections().segments.members.len() == 1 && bench.customer.parked(DefinitionsVersion(1)).is_some()
    );
    let resumed = bench.apply(resume());
    assert!(resumed.memberships.iter().any(|change| !change.entered), "{resumed:?}");
}

/// Whoever wakes the customer would do it again and again.
#[test]
fn a_timer_that_new_documents_took_away_is_gone_after_it_was_due() {
    let mut bench = Bench::new();
    bench.apply(sign_up("m1"));
    let longer = JOURNEY.replace("steps:", "running: {policy: follow}\nsteps:").replace("1d", "3d");
    bench.library.insert(Arc::new(publish(&longer, 2)));
    let woken = bench.after_hours(25, Command::Wake);
    let gone = |change: &TimerChange| matches!(change, TimerChange::Disarm { timer: TimerKey::Step(_), .. });
    assert!(woken.timers.iter().any(gone), "{woken:?}");
    assert_eq!(exits(&bench.after_hours(48, Command::Wake)), ["completed"]);
}

/// Asks a service, which does not know the customer.
const ASKS: &str = "kind: Journey
id: check
category: transactional
entry: {event: Signed Up}
steps:
  - {id: ask, call: {method: GET, url: \"https://crm.example.com/\", timeout: 1h, on_4xx: stranger}}
  - {id: known, exit: known}
  - {id: stranger, delay: {for: 1d}}
";

#[test]
fn an_answer_that_is_only_noted_leads_on_once_somebody_resumes() {
    let mut bench = Bench::of(ASKS);
    let [OutboxChange::Release(send)] = bench.apply(sign_up("m1")).outbox[..] else { panic!("nobody is asked") };
    bench.apply(Command::Permit { send, epoch: Epoch(1) });
    let outcome = AttemptOutcome::Answered(properties([("status", Value::from(404))]));
    let noted = Command::NoteOutcome { send, attempt: None, outcome, asked: Asked::default() };
    assert_eq!(bench.apply(noted).answer, Answer::Done);
    let step =
        |bench: &Bench| bench.customer.sections().enrolments.live.values().next().unwrap().position.step.to_string();
    assert!(matches!(bench.waiting(), Some(Waiting::Faulted { .. })) && step(&bench) == "stranger");
    bench.apply(resume());
    assert!(matches!(bench.waiting(), Some(Waiting::Until { .. })) && step(&bench) == "stranger");
}
