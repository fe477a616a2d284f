//! What an attempt came to is known for good: whatever happens to the epoch, the customer and the send meanwhile, no message is sent
//! again that was accepted.

use std::time::Duration;

use baton_customer::{CustomerCommand, WaitState};
use baton_journey::step::StepKind;
use baton_model::ids::{DefinitionsVersion, Epoch};
use baton_model::profile::SendingPause;
use baton_model::text_id::{CustomerId, JourneyId, Owner};
use baton_ports::attempts::{HeldAttempt, HeldElsewhere};
use baton_ports::channel::Outcome;
use baton_ports::events::EventAnswer;
use baton_ports::replica::Leadership;

use super::replica::Fare;
use super::world::{DOCUMENTS, World, a_while, compile, config};
use crate::{ActorsConfig, Bound};

/// The delay after the message, and a split in its place.
const WAIT: &str = "{id: wait, delay: {for: 1d}}";
const SPLIT: &str = "{id: split, split: {experiment: e, variants: \
    [{id: a, weight: 0.5, then: later}, {id: b, weight: 0.5, then: later}]}}";

fn eager() -> ActorsConfig {
    ActorsConfig { retry_wait: Duration::from_millis(1), ..config() }
}

/// Lets ana be written to, and gives the attempt no end.
fn attempted(world: &World) {
    world.courier.open(false);
    world.ingest(&[("ana", "m1")]);
    world.until_attempts(1);
}

/// Lets attempts end. One was made, and it counts.
#[track_caller]
fn check_sent_once(world: &World) {
    a_while();
    world.courier.open(true);
    world.until_settled();
    a_while();
    assert_eq!(world.courier.log().len(), 1, "{:?}", world.courier.log());
    assert_eq!(states(world, "ana"), ["accepted"]);
}

fn states(world: &World, customer: &str) -> Vec<&'static str> {
    let customer = world.stored(customer).unwrap();
    customer.sections().ledger.sends().iter().map(|send| send.state.name()).collect()
}

fn change_epoch(world: &World) {
    let old = world.shard.status().epoch;
    world.replica.tell(Leadership::Leading { term: old.0 + 1 });
    world.until_epoch_after(old);
}

fn command(world: &World, command: CustomerCommand) {
    world.wait(world.shard.command(CustomerId::new("ana").unwrap(), command)).unwrap();
}

#[test]
fn an_attempt_outlives_its_epoch() {
    let world = World::with(eager(), DOCUMENTS);
    attempted(&world);
    change_epoch(&world);
    check_sent_once(&world);
}

#[test]
fn an_attempt_that_ends_while_nobody_decides_is_settled_by_the_next_epoch() {
    let world = World::with(eager(), DOCUMENTS);
    attempted(&world);
    world.replica.tell(Leadership::Following { leader: None });
    world.until("nobody decides", || !world.shard.status().leading);
    world.courier.open(true);
    a_while();
    change_epoch(&world);
    check_sent_once(&world);
}

#[test]
fn an_outcome_whose_batch_was_lost_is_told_again() {
    for fare in [Fare::NotAppended, Fare::AppliedUnheard, Fare::LostUnheard] {
        let world = World::with(eager(), DOCUMENTS);
        attempted(&world);
        world.replica.fares([fare]);
        check_sent_once(&world);
    }
}

#[test]
fn a_customer_who_has_no_time_hears_of_the_outcome_later() {
    let world = World::with(ActorsConfig { customer_queue_max: 1, ..eager() }, DOCUMENTS);
    attempted(&world);
    // In the new epoch she is read again, and that takes its time.
    change_epoch(&world);
    a_while();
    world.replica.hold_reads();
    let waiting = world.call(&[("ana", "m2"), ("ana", "m3"), ("ana", "m4"), ("ana", "m5")]);
    world.until("her mailbox is full", || world.observer.refused(Bound::CustomerQueue) > 0);
    let refused = world.observer.refused(Bound::CustomerQueue);
    world.courier.open(true);
    world.until("she cannot listen", || world.observer.refused(Bound::CustomerQueue) > refused);
    world.replica.release_reads();
    world.wait(waiting).unwrap();
    world.until_settled();
    a_while();
    let first = world.courier.log()[0].send_id;
    assert_eq!(world.courier.log().iter().filter(|delivery| delivery.send_id == first).count(), 1);
}

#[test]
fn a_message_is_not_sent_again_because_the_next_step_panics() {
    let split = DOCUMENTS.replace(WAIT, SPLIT);
    let world = World::with(eager(), &split);
    let mut damaged = compile(&split, DefinitionsVersion(2));
    let journey = damaged.journeys.get_mut(&JourneyId::new("greetings").unwrap()).unwrap();
    let mut without_variants = journey.as_ref().clone();
    for step in &mut without_variants.steps {
        if let StepKind::Split(split) = &mut step.kind {
            split.variants.clear();
        }
    }
    *journey = without_variants.into();
    world.publish_compiled(damaged);
    attempted(&world);
    check_sent_once(&world);
    change_epoch(&world);
    check_sent_once(&world);
    world.publish(&split, DefinitionsVersion(3));
    world.ingest(&[("ana", "m2")]);
    let ana = world.stored("ana").unwrap();
    let waiting = ana.sections().enrolments.live.values().map(|live| live.position.waiting.clone()).collect::<Vec<_>>();
    assert!(
        waiting.iter().all(|waiting| matches!(waiting, WaitState::Faulted { .. })),
        "its own version is damaged: {waiting:?}"
    );
}

#[test]
fn a_send_that_is_held_and_goes_on_has_one_attempt_at_a_time() {
    let world = World::with(eager(), DOCUMENTS);
    attempted(&world);
    let by = Owner::new("eve").unwrap();
    let since = "2024-01-08T09:00:00Z".parse().unwrap();
    command(
        &world,
        CustomerCommand::Pause(SendingPause { by: by.clone(), reason: "a talk".to_owned(), since, until: None }),
    );
    command(&world, CustomerCommand::Resume { by, reason: "it is over".to_owned() });
    check_sent_once(&world);
}

#[test]
fn a_permit_that_is_applied_when_its_epoch_is_over_was_no_attempt() {
    let once = DOCUMENTS.replace("type: webhook", "type: webhook\nat_most_once: true");
    for fare in [Fare::Offered, Fare::AppliedUnheard] {
        let world = World::with(eager(), &once);
        world.replica.hold();
        let proposals = world.replica.proposals();
        let call = world.call(&[("ana", "m1")]);
        world.until("the message is released with its permit", || world.replica.proposals() > proposals);
        let old = world.shard.status().epoch;
        world.replica.fares([fare]);
        world.replica.tell(Leadership::Leading { term: old.0 + 1 });
        a_while();
        world.replica.release();
        world.wait(call).unwrap();
        let attempts = world.until_attempts(1);
        world.until_settled();
        assert_eq!((attempts[0].attempt, states(&world, "ana")), (1, vec!["accepted"]), "{fare:?}");
    }
}

#[test]
fn a_rest_begins_no_attempt_and_lets_the_others_end() {
    let world = World::with(eager(), DOCUMENTS);
    attempted(&world);
    let rest = world.wait(world.shard.rest(Duration::from_millis(20))).unwrap();
    assert!(!rest.all_ended, "a provider takes its time");
    assert!(matches!(world.ingest(&[("bob", "m1")])[..], [EventAnswer::Accepted(_)]), "events are taken all the same");
    let shard = world.shard.clone();
    let second = world.spawn(async move { shard.rest(Duration::from_mins(1)).await.unwrap() });
    a_while();
    assert!(!second.is_finished());
    world.courier.open(true);
    let second = world.wait(second).unwrap();
    assert!(second.all_ended);
    assert_eq!(states(&world, "ana"), ["accepted"]);
    drop(rest);
    a_while();
    assert_eq!(world.courier.log().len(), 1, "somebody still wants the rest");
    drop(second);
    world.until_attempts(2);
    world.until_settled();
}

#[test]
fn an_attempt_that_failed_while_nobody_decided_is_made_again() {
    let world = World::with(eager(), DOCUMENTS);
    world.courier.outcomes([Outcome::RetryLater { reason: "busy".to_owned(), after: None }]);
    attempted(&world);
    change_epoch(&world);
    world.courier.open(true);
    let attempts = world.until_attempts(2);
    assert_eq!((attempts[0].send_id, attempts[1].attempt), (attempts[1].send_id, 2));
    world.until_settled();
    assert_eq!(states(&world, "ana"), ["accepted"]);
}

/// A world whose replica another node has led, and what that node holds of the message to ana.
fn taken_over() -> (World, Vec<HeldAttempt>) {
    let world = World::with(eager(), DOCUMENTS);
    let before = World::with(eager(), DOCUMENTS);
    attempted(&before);
    for each in [&world, &before] {
        each.replica.tell(Leadership::Following { leader: None });
        each.until("somebody else leads", || !each.shard.status().leading);
    }
    for batch in before.replica.batches() {
        world.replica.write(&batch.writes);
    }
    let epoch = Epoch(before.shard.status().epoch.0 + 1);
    let held = before.wait(before.shard.held_attempts(epoch)).unwrap();
    before.courier.open(true);
    before.until("it has ended there", || {
        before.wait(before.shard.held_attempts(epoch)).unwrap().iter().all(|held| held.end.is_some())
    });
    let ended = before.wait(before.shard.held_attempts(epoch)).unwrap();
    let elsewhere = |attempts| HeldElsewhere { attempts, is_all: true };
    world.others.answer([elsewhere(held.clone()), elsewhere(held.clone()), elsewhere(ended)]);
    (world, held)
}

#[test]
fn what_another_node_attempts_is_waited_for_and_not_attempted_again() {
    let (world, held) = taken_over();
    assert!(matches!(held[..], [HeldAttempt { end: None, .. }]), "{held:?}");
    world.replica.tell(Leadership::Leading { term: 9 });
    world.until("it hears of the end", || world.others.asked() >= 4);
    world.until_settled();
    assert!(world.courier.log().is_empty());
    assert_eq!(states(&world, "ana"), ["accepted"]);
    world.ingest(&[("bob", "m1")]);
    world.until_attempts(1);
}

#[test]
fn what_a_node_attempted_that_is_gone_is_attempted_again() {
    let (world, held) = taken_over();
    let gone = HeldElsewhere { attempts: Vec::new(), is_all: true };
    world.others.answer([HeldElsewhere { attempts: held, is_all: true }, gone]);
    world.replica.tell(Leadership::Leading { term: 9 });
    let attempts = world.until_attempts(1);
    assert_eq!(attempts[0].attempt, 2, "the first may have gone out");
    world.until_settled();
}

#[test]
fn nothing_is_attempted_before_the_others_have_answered_or_are_silent_for_long() {
    let (world, _) = taken_over();
    let silent = HeldElsewhere::default();
    let nothing = HeldElsewhere { attempts: Vec::new(), is_all: true };
    world.others.answer([silent.clone(), silent, nothing]);
    let asked = world.others.asked();
    world.replica.tell(Leadership::Leading { term: 9 });
    world.until("somebody is asked again", || world.others.asked() > asked + 1);
    assert!(world.courier.log().is_empty());
    world.until_attempts(1);
    assert!(world.others.asked() > asked + 2);
}
