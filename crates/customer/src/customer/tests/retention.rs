//! The retention timer of idle customers, and the sends that expire.

use baton_governance::Ledger;

use super::*;

fn days(days: i64) -> SignedDuration {
    SignedDuration::from_hours(24 * days)
}

impl Bench {
    fn views(&mut self, id: &str) {
        self.apply(Command::Ingest(Box::new(event(id, EventKind::Page, "Home"))));
    }

    /// Fires the next timer, if it is due until then.
    fn wakes_until(&mut self, until: Timestamp) -> Option<Decision> {
        self.now = self.customer.sections().timers.armed.values().min().copied().filter(|due| *due <= until)?;
        Some(self.apply(Command::Wake))
    }

    /// Has a message accepted. Returns its id, and the sends that expired meanwhile.
    fn is_told(&mut self, id: &str) -> (SendId, Vec<SendId>) {
        let mut expired = self.apply(sign_up(id)).sends_expired;
        let send = self.customer.sections().ledger.pending().next().unwrap().id;
        for command in [Command::Permit { send, epoch: Epoch(1) }, settled(send)] {
            expired.extend(self.apply(command).sends_expired);
        }
        (send, expired)
    }
}

/// A customer under a journey that sends one message for each sign-up, and further documents.
fn with_messages(documents: &str) -> Bench {
    let journey = "{kind: Channel, id: app, type: webhook}\n---\n{kind: Template, id: note, text: Hello}\n---
{kind: Journey, id: hello, category: service, entry: {event: Signed Up}, steps: [{id: tell, message: {channel: app, template: note}}]}";
    let mut bench = Bench::new();
    bench.library.insert(Arc::new(publish(&format!("{journey}\n{documents}"), 2)));
    bench
}

#[test]
fn each_event_of_an_idle_customer_expires_in_its_time_and_then_the_timer_ends() {
    let mut bench = Bench::new();
    // The second round is a customer who comes back.
    for round in 0..2 {
        let mut times = Vec::new();
        for number in 0..30 {
            bench.now += days(10);
            bench.views(&format!("{round}-{number}"));
            times.push(bench.now);
        }
        let mut wakes = 0;
        let mut kept = times.len();
        while bench.wakes_until(Timestamp::MAX).is_some() {
            let younger_than = |age| times.iter().filter(|at| bench.now.duration_since(**at) <= days(age)).count();
            assert!(kept <= younger_than(400 + 7 + 28), "{kept} events were kept until {}", bench.now);
            kept = bench.customer.history().all().count();
            assert!(kept >= younger_than(400));
            wakes += 1;
            assert!(wakes < 40, "the timer is armed forever");
        }
        let head = bench.customer.sections().head;
        assert!(kept == 0 && head.next_input.0 - head.first_input.0 <= 2, "{head:?}");
    }
}

#[test]
fn a_shorter_retention_reaches_an_idle_customer() {
    let mut bench = Bench::new();
    bench.views("once");
    bench.settings.history_retention = days(30);
    let until = bench.now + days(97);
    while bench.wakes_until(until).is_some() {}
    assert!(bench.customer.history().is_empty());
}

#[test]
fn a_surplus_send_loses_its_render_inputs() {
    let mut bench = with_messages("");
    let (first, _) = bench.is_told("first");
    let mut expired = Vec::new();
    for number in 0..Ledger::ENDED_MAX {
        bench.now += SignedDuration::from_secs(1);
        expired.extend(bench.is_told(&number.to_string()).1);
    }
    assert_eq!(expired, [first]);
}

#[test]
fn the_state_of_a_send_outlives_its_contents() {
    let cap = "---\n{kind: Policy, id: cap, applies_to: all, checks: [{frequency_cap: {scope: global, limit: 1, window: rolling 450d, count: [service]}}]}";
    for (documents, kept_days) in [("", 400), (cap, 450)] {
        let mut bench = with_messages(documents);
        bench.settings.history_retention = days(7);
        bench.settings.records_retention = days(7);
        let start = bench.now;
        let (send, _) = bench.is_told("first");
        let mut expired_on = Vec::new();
        // Sends are removed weekly, and a window has a margin for the calendar.
        for day in 1..=kept_days + 21 {
            bench.now = start + days(day);
            let view = Command::Ingest(Box::new(event(&day.to_string(), EventKind::Page, "Home")));
            expired_on.extend((bench.apply(view).sends_expired == [send]).then_some(day));
            assert!(day >= kept_days || bench.customer.sections().ledger.get(send).is_some(), "day {day}");
        }
        assert!(matches!(expired_on[..], [7..=14, _]), "{expired_on:?}");
        assert!(bench.customer.sections().ledger.get(send).is_none(), "{documents}");
    }
}
