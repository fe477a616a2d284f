//! Tests that old events and sends expire, including for idle customers, who rely on a retention timer.
//!
//! A *send* is one message to one customer on one channel. `Fixture` is one in-memory customer with published documents
//! and a manual clock.

use baton_governance::SendLedger;

use super::*;

fn days(days: i64) -> SignedDuration {
    SignedDuration::from_hours(24 * days)
}

impl Fixture {
    fn view_page(&mut self, id: &str) {
        self.apply(CustomerCommand::Ingest(Box::new(event(id, EventKind::Page, "Home"))));
    }

    /// Advances the clock to the next timer and fires it. Returns `None` if no timer is due by `until`.
    fn fire_next_timer(&mut self, until: Timestamp) -> Option<Decision> {
        self.now = self.customer.sections().timers.armed.values().min().copied().filter(|due| *due <= until)?;
        Some(self.apply(CustomerCommand::Wake))
    }

    /// Triggers a message with a sign-up, and has a provider accept it. Returns its id, and the sends that expired in
    /// those decisions.
    fn deliver_message(&mut self, id: &str) -> (SendId, Vec<SendId>) {
        let mut expired = self.apply(sign_up(id)).sends_expired;
        let send = self.customer.sections().ledger.pending().next().unwrap().id;
        for command in [CustomerCommand::Permit { send, epoch: Epoch(1) }, settle_as_accepted(send)] {
            expired.extend(self.apply(command).sends_expired);
        }
        (send, expired)
    }
}

/// Creates a fixture with `documents` and a journey that sends one message for each sign-up.
fn with_messages(documents: &str) -> Fixture {
    let journey = "{kind: Channel, id: app, type: webhook}\n---\n{kind: Template, id: note, text: Hello}\n---
{kind: Journey, id: hello, category: service, entry: {event: Signed Up}, steps: [{id: tell, message: {channel: app, template: note}}]}";
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(&format!("{journey}\n{documents}"), 2)));
    fixture
}

#[test]
fn events_of_an_idle_customer_expire_on_time_and_the_timer_then_stops() {
    let mut fixture = Fixture::new();
    // In the second round, the customer returns after all their events have expired.
    for round in 0..2 {
        let mut times = Vec::new();
        for number in 0..30 {
            fixture.now += days(10);
            fixture.view_page(&format!("{round}-{number}"));
            times.push(fixture.now);
        }
        let mut wakes = 0;
        let mut kept = times.len();
        while fixture.fire_next_timer(Timestamp::MAX).is_some() {
            let younger_than = |age| times.iter().filter(|at| fixture.now.duration_since(**at) <= days(age)).count();
            // The retention is 400 days. Events expire in weekly ranges, and an idle customer is woken every 28 days.
            assert!(kept <= younger_than(400 + 7 + 28), "{kept} events were kept until {}", fixture.now);
            kept = fixture.customer.history().all().count();
            assert!(kept >= younger_than(400));
            wakes += 1;
            assert!(wakes < 40, "the timer is armed forever");
        }
        let head = fixture.customer.sections().head;
        assert!(kept == 0 && head.next_input.0 - head.first_input.0 <= 2, "{head:?}");
    }
}

#[test]
fn a_shortened_retention_applies_to_an_idle_customer() {
    let mut fixture = Fixture::new();
    fixture.view_page("once");
    fixture.settings.history_retention = days(30);
    let until = fixture.now + days(97);
    while fixture.fire_next_timer(until).is_some() {}
    assert!(fixture.customer.history().is_empty());
}

#[test]
fn the_oldest_send_expires_when_the_ledger_is_full() {
    let mut fixture = with_messages("");
    let (first, _) = fixture.deliver_message("first");
    let mut expired = Vec::new();
    for number in 0..SendLedger::ENDED_MAX {
        fixture.now += SignedDuration::from_secs(1);
        expired.extend(fixture.deliver_message(&number.to_string()).1);
    }
    assert_eq!(expired, [first]);
}

#[test]
fn the_state_of_a_send_outlives_its_contents() {
    let cap = "---\n{kind: Policy, id: cap, applies_to: all, checks: [{frequency_cap: {scope: global, limit: 1, \
               window: rolling 450d, count: [service]}}]}";
    for (documents, kept_days) in [("", 400), (cap, 450)] {
        let mut fixture = with_messages(documents);
        fixture.settings.history_retention = days(7);
        fixture.settings.records_retention = days(7);
        let start = fixture.now;
        let (send, _) = fixture.deliver_message("first");
        let mut expired_on = Vec::new();
        // Allow three extra weeks: sends are removed weekly, and a cap's window has a safety margin for calendar
        // irregularities.
        for day in 1..=kept_days + 21 {
            fixture.now = start + days(day);
            let view = CustomerCommand::Ingest(Box::new(event(&day.to_string(), EventKind::Page, "Home")));
            expired_on.extend((fixture.apply(view).sends_expired == [send]).then_some(day));
            assert!(day >= kept_days || fixture.customer.sections().ledger.get(send).is_some(), "day {day}");
        }
        // The send is reported twice: when its contents expire, and when its state does.
        assert!(matches!(expired_on[..], [7..=14, _]), "{expired_on:?}");
        assert!(fixture.customer.sections().ledger.get(send).is_none(), "{documents}");
    }
}
