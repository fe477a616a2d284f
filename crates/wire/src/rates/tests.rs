//! Tests which rates are measured, what they divide by, and when they differ from the usual.

use super::*;

const TRACKED: CampaignSetup = CampaignSetup { tracks_opens: true, tracks_clicks: true, goal: None };

#[test]
fn rates_divide_by_what_is_known_to_have_arrived() {
    let check = |row: pb::Figures, setup, expected: &str| {
        let mut rates = rates(&pb::Figures { sent: 100, bounced: 4, ..row }, setup);
        rates.retain(|rate| !["unsubscribed", "complained"].contains(&rate.name.as_str()));
        let shown: Vec<_> = rates.iter().map(|rate| format!("{} {}/{}", rate.name, rate.count, rate.base)).collect();
        assert_eq!(shown.join(", "), expected);
    };
    let nothing = pb::Figures::default;
    let untracked = CampaignSetup::default();
    check(nothing(), untracked, "not_bounced 96/100, bounced 4/100");
    check(
        pb::Figures { delivered: 90, opened: 30, opened_by_people: 20, opened_by_machines: 10, ..nothing() },
        TRACKED,
        "delivered 90/100, bounced 4/100, opened_by_people 20/90, opened_by_machines 10/90, clicked 0/90",
    );
    // Half of the delivery reports are missing.
    check(
        pb::Figures { delivered: 48, opened: 30, ..nothing() },
        untracked,
        "delivered 48/100, bounced 4/100, opened 30/96",
    );
    // The deliveries are only the opens of ignored machines.
    check(
        pb::Figures { delivered: 10, opened: 20, opened_by_people: 20, opened_by_machines: 10, ..nothing() },
        untracked,
        "not_bounced 96/100, bounced 4/100, opened_by_people 20/96, opened_by_machines 10/96",
    );
    // An earlier release has counted most of the opens.
    check(
        pb::Figures { opened: 30, opened_by_people: 2, ..nothing() },
        untracked,
        "not_bounced 96/100, bounced 4/100, opened 30/96",
    );
    check(
        pb::Figures { opened: 5, opened_by_people: 5, clicked: 5, ..nothing() },
        CampaignSetup { tracks_opens: false, goal: Some(RateKind::Orders), ..TRACKED },
        "not_bounced 96/100, bounced 4/100, clicked 5/96, orders 0/96, revenue 0/96",
    );
    let rejected = pb::Count { name: "address_rejected".to_owned(), count: 3, ..Default::default() };
    check(pb::Figures { still_not_sent: vec![rejected], ..nothing() }, untracked, "not_bounced 99/103, bounced 4/103");
    // The rejected messages have been retried.
    let retried = pb::Count { name: "unreachable".to_owned(), count: 3, ..Default::default() };
    check(pb::Figures { not_sent: vec![retried], ..nothing() }, untracked, "not_bounced 99/103, bounced 4/103");
}

#[test]
fn a_comparison_needs_three_campaigns_a_fifth_twenty_cases_and_a_closed_window() {
    let clicks = |&(clicked, sent): &(u64, u64)| {
        vec![rate(RateKind::Clicked, &pb::Figures { sent, clicked, ..Default::default() }, false)]
    };
    let check = |own, earlier: &[(u64, u64)], is_final, expected: (Option<f64>, &str)| {
        let earlier: Vec<_> = earlier.iter().map(clicks).collect();
        let mut rate = clicks(&own).remove(0);
        compare(&mut rate, &earlier.iter().map(Vec::as_slice).collect::<Vec<_>>(), is_final);
        assert_eq!((rate.usual, rate.comparison.as_str()), expected, "{own:?}");
    };
    // Pooled, these make 5%. The mean of their rates is higher.
    let earlier = [(30, 800), (10, 100), (10, 100)];
    check((61, 1_000), &earlier, true, (Some(0.05), "higher"));
    check((59, 1_000), &earlier, true, (Some(0.05), ""));
    check((5, 1_000), &earlier, true, (Some(0.05), "lower"));
    check((19, 100), &earlier, true, (Some(0.05), ""));
    check((61, 1_000), &earlier, false, (Some(0.05), ""));
    check((61, 1_000), &earlier[..2], true, (None, ""));
}

#[test]
fn a_mailbox_provider_is_alarming_above_its_limits() {
    let check = |bounced, complained, expected: &[&str]| {
        let row = pb::Figures { sent: 2_000, delivered: 1_000, bounced, complained, ..Default::default() };
        let rates = mailbox_rates(&row, &row, TRACKED);
        let alarming: Vec<_> = rates.iter().filter(|rate| rate.is_alarming).map(|rate| rate.name.as_str()).collect();
        assert_eq!(alarming, expected);
    };
    check(20, 1, &[]);
    check(21, 2, &["bounced", "complained"]);
}
