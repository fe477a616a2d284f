//! Tests of which automatic kill switches the outcomes of messages call for.

use baton_journey::text::SourceText;
use baton_model::ids::DefinitionsVersion;
use baton_model::profile::SendingPause;
use jiff::SignedDuration;

use super::*;

const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

fn ago(seconds: i64) -> Timestamp {
    NOW - SignedDuration::from_secs(seconds)
}

fn documents() -> Definitions {
    let mut text = "{kind: Channel, id: email, type: email}\n---\n{kind: Channel, id: app, type: webhook}\n---\n\
                    {kind: Template, id: note, subject: Note, text: Note}"
        .to_owned();
    for (id, category) in
        [("news", "service"), ("tips", "service"), ("receipt", "transactional"), ("form", "transactional")]
    {
        let steps = "[{id: send, message: {channel: email, template: note}}]";
        text = format!(
            "{text}\n---\n{{kind: Journey, id: {id}, category: {category}, entry: {{event: {id}}}, steps: {steps}}}"
        );
    }
    let documents = baton_journey::parse(&SourceText::new("test.yaml", &text)).unwrap();
    baton_journey::publish(&documents, DefinitionsVersion(1), "400d".parse().unwrap()).unwrap()
}

/// The messages that a journey sent by email 100 seconds ago.
fn sent(journey: &str, sent: i64) -> pb::OutcomeBucket {
    pb::OutcomeBucket {
        journey: journey.to_owned(),
        channel: "email".to_owned(),
        provider: "relay".to_owned(),
        start_unix_seconds: ago(100).as_second(),
        sent,
        ..Default::default()
    }
}

fn verdicts(buckets: &[pb::OutcomeBucket], switches: &KillSwitches) -> Vec<String> {
    let verdicts =
        Evidence::new(buckets.iter().cloned(), &documents(), NOW).verdicts(switches, &DeliveryConfig::default());
    verdicts.iter().map(|it| format!("{}: {}", it.scope, it.reason.as_deref().unwrap_or("off"))).collect()
}

#[test]
fn each_stop_covers_only_the_messages_that_have_caused_it() {
    let bounced = |journey, all, bounced| pb::OutcomeBucket { bounced, ..sent(journey, all) };
    let complained = |journey, all, complained| pb::OutcomeBucket { complained, ..sent(journey, all) };
    let locked = pb::OutcomeBucket { undelivered: 30, reason: "locked".to_owned(), ..sent("news", 30) };
    for (buckets, expected) in [
        (
            vec![bounced("news", 100, 21), sent("tips", 100)],
            "channel email: 21 of 200 messages bounced, more than 10 %",
        ),
        (vec![bounced("news", 200, 20)], ""),
        (vec![bounced("news", 199, 199)], ""),
        (vec![pb::OutcomeBucket { channel: "app".to_owned(), ..bounced("news", 200, 200) }], ""),
        (vec![complained("news", 200, 4)], ""),
        // The complaints of one node count against the messages of all.
        (vec![complained("receipt", 500, 5), sent("receipt", 1_000)], ""),
        (
            vec![complained("news", 800, 5), sent("receipt", 9_000)],
            "channel email: 5 of 800 messages drew complaints, more than 0.5 %",
        ),
        (
            vec![complained("form", 5, 5), sent("receipt", 200)],
            "the delivery of journey form: 5 of 205 messages drew complaints, more than 0.5 %",
        ),
        (vec![complained("form", 5, 5), sent("receipt", 5_000)], ""),
        (
            vec![locked, sent("receipt", 3)],
            "journey news at provider relay: its recent messages were not delivered; the latest reason: locked",
        ),
        (
            vec![pb::OutcomeBucket { undelivered: 10, is_refusing: true, ..sent("news", 900) }],
            "journey news at provider relay: its recent messages were not delivered",
        ),
    ] {
        assert_eq!(verdicts(&buckets, &KillSwitches::default()).concat(), expected);
    }
}

#[test]
fn marketing_stays_paused_and_a_transactional_journey_resumes() {
    let receipt = KillSwitchScope::Delivery { journey: "receipt".parse().unwrap(), provider: None };
    let email = KillSwitchScope::Channel("email".parse().unwrap());
    let mut switches = KillSwitches::default();
    for scope in [&receipt, &email] {
        let by = SendingPause::BY_REPUTATION.parse().unwrap();
        switches.set(scope, Some(SendingPause { by, reason: String::new(), since: ago(90), until: None }), ago(90));
    }
    let mut buckets = Vec::from(["news", "receipt"].map(|journey| pb::OutcomeBucket {
        bounced: 100,
        report_delay_seconds: 100.0,
        ..sent(journey, 200)
    }));
    assert_eq!(verdicts(&buckets, &switches), [""; 0]);
    assert_eq!(verdicts(&[], &switches), ["the delivery of journey receipt: off"], "the bounces are a day old");

    buckets.push(pb::OutcomeBucket { start_unix_seconds: ago(60).as_second(), ..sent("receipt", 1) });
    assert_eq!(verdicts(&buckets, &switches), ["the delivery of journey receipt: off"]);
    for scope in [&KillSwitchScope::Journey("receipt".parse().unwrap()), &email] {
        switches.set(scope, None, NOW);
    }
    assert_eq!((switches.on.len(), verdicts(&buckets, &switches).len()), (0, 0), "the old bounces stop nothing again");
}
