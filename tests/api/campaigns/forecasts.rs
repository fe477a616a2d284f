//! For generated customers and broadcasts, the complete check counts what then happens.

use std::collections::BTreeMap;

use baton_wire::pb::v1 as pb;
use jiff::ToSpan;
use jiff::civil::date;
use serde_json::json;
use tests::events::{identify, track};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{CampaignFixture, consent, journey};
use crate::harness::{accepted, files};

const CUSTOMERS: u64 = 48;

const SHARED: &str = "
{kind: Segment, id: pro, rule: customer.traits.plan == 'pro'}
---
{kind: Segment, id: deliverable, rule: customer.traits.deliverable == true}
---
{kind: Segment, id: recent, rule: {did: {event: Visited, within: 2d}}}
---
{kind: Policy, id: quiet, checks: [{quiet_hours: {from: '21:00', to: '08:00'}}]}
---
{kind: Policy, id: gap, checks: [{min_gap: {gap: 3d}}]}
---
{kind: Policy, id: calm, checks: [{suppress_while: {when: {segment: recent}}}]}
---
{kind: Catalog, id: teas, items: {green: {title: Sencha}}}
---
{kind: Template, id: personal, subject: 'Hi {{ customer.name }}', text: News}
---
{kind: Template, id: tea, subject: Tea, text: '{{ vars.tea.title }}', vars: {tea: {catalog: teas}}}
";

fn pick<T: Copy>(seed: u64, name: &str, options: &[T]) -> T {
    options[usize::try_from(xxh3_64_with_seed(name.as_bytes(), seed) % options.len() as u64).unwrap()]
}

async fn add_customer(shop: &CampaignFixture, seed: u64) {
    let id = &format!("c{seed}");
    let usually = |name| pick(seed, name, &[true, true, true, true, false]);
    let traits = json!({
        "email": usually("email").then(|| format!("{id}@example.org")),
        "phone": usually("phone").then(|| format!("+4915112345{seed:03}")),
        "name": usually("name").then_some("Ada"),
        "deliverable": usually("name") && usually("tea") && usually("unlisted"),
        "plan": pick(seed, "plan", &["pro", "pro", "free"]),
        "tea": if usually("tea") { "green" } else { "sold out" },
        "timezone": pick(seed, "zone", &["UTC", "Asia/Tokyo", "America/Lima"]),
    });
    if !usually("unlisted") {
        shop.caller.run(&format!("suppression add {id}@example.org --scope marketing --reason asked --by sam")).await;
    }
    let mut events = vec![identify(id, "joined", &traits)];
    events.extend(usually("consent").then(|| consent(id)));
    let opt_out = json!({"topic": "news", "status": "unsubscribed"});
    events.extend((!usually("subscribed")).then(|| track(id, "left", "Subscription Changed", &opt_out)));
    accepted(shop.node.connection(), events).await;
}

/// Each customer who enters it reaches exactly one message. The clock is at 09:00 UTC of `today`.
fn broadcast(seed: u64, today: jiff::civil::Date) -> String {
    let day = today + pick(seed, "day", &[0, 1, 3]).days();
    // What a daily budget pays for depends on the order of attempts, unless all messages wait and expire together.
    let has_daily_budget = seed % 5 == 4;
    let timing = |name, options: &[&'static str]| if has_daily_budget { options[0] } else { pick(seed, name, options) };
    let at = timing("at", &["now", "DAYT11:00", "DAYT22:30", "DAYT14:00:00Z"]).replace("DAY", &day.to_string());
    let spread = timing("spread", &["", ", spread: 12h"]);
    // A failed attempt returns its money, but the others may expire before they ask for it again.
    let audience = if has_daily_budget || seed % 5 == 2 {
        ", audience: {segment: deliverable}"
    } else {
        pick(seed, "audience", &["", ", audience: {segment: pro}", ", audience: {not: {segment: recent}}"])
    };
    let policies = timing("policies", &["", "quiet", "quiet, gap", "calm, gap"]);
    let more = [
        "",
        "holdout: {share: 0.2},",
        "budget: {amount: 5},",
        "max_defer: 6h,",
        "budget: {amount: 2, per: calendar day},",
    ][usize::try_from(seed % 5).unwrap()];
    let message = |id: &str| {
        let content = pick(
            seed,
            id,
            &[
                "template: note",
                "template: personal",
                "template: tea, vars: {tea: customer.traits.tea}",
                "template: note, guard: {segment: pro}",
            ],
        );
        let channel = timing("channel", &["channel: email", "channels: [email, sms], strategy: first_reachable"]);
        format!("{{id: {id}, message: {{{channel}, {content}}}, next: end}}")
    };
    let split = "{id: test, split: {experiment: test, \
        variants: [{id: a, weight: 0.5, then: a}, {id: b, weight: 0.5, then: b}]}}";
    let steps = if pick(seed, "test", &[true, false]) {
        format!("{split}, {}, {}", message("a"), message("b"))
    } else {
        message("a")
    };
    format!(
        "{{kind: Journey, id: b{seed}, category: marketing, topic: news, purpose: ads, policies: [{policies}], {more} \
         entry: {{schedule: {{at: '{at}'{spread}{audience}}}}}, steps: [{steps}, {{id: end, exit: completed}}]}}"
    )
}

async fn forecast(shop: &CampaignFixture, id: &str, text: &str) -> BTreeMap<String, u64> {
    let mut request = pb::GetAudienceRequest { journey: id.to_owned(), files: files(text), ..Default::default() };
    let audience = loop {
        let page = shop.node.connection().journeys().get_audience(request.clone()).await.unwrap().into_inner();
        assert_eq!(page.sample.unwrap().is_partial, !page.next_page_token.is_empty());
        if page.next_page_token.is_empty() {
            break page;
        }
        request.page_token = page.next_page_token;
    };
    let totals = [("sent", audience.sent), ("sent later", audience.held), ("not entered", audience.kept_out)];
    let totals = totals.map(|(name, counts)| (name.to_owned(), counts.iter().map(|it| it.count).sum()));
    audience.not_sent.into_iter().map(|it| (it.name, it.count)).chain(totals).filter(|(_, count)| *count > 0).collect()
}

async fn outcomes(shop: &CampaignFixture, id: &str) -> BTreeMap<String, u64> {
    let connection = shop.node.connection();
    let request = pb::ListMessagesRequest { journey: id.to_owned(), page_size: 1_000, ..Default::default() };
    let mut messages = connection.messages().list(request).await.unwrap().into_inner().messages;
    // Email is tried first.
    messages.sort_by_key(|it| (it.customer_id.clone(), it.state != "accepted", it.channel.clone()));
    let mut counts = BTreeMap::new();
    for theirs in messages.chunk_by(|one, other| one.customer_id == other.customer_id) {
        let decided = theirs.iter().map(|it| it.decide_time.unwrap().seconds).min().unwrap();
        let outcome = match theirs[0].state.as_str() {
            "accepted" if theirs[0].attempts.last().unwrap().time.unwrap().seconds > decided + 1 => "sent later",
            "accepted" => "sent",
            "expired" => "max_defer",
            "guard_false" => "guard",
            _ => &theirs[0].reason,
        };
        *counts.entry(outcome.to_owned()).or_default() += 1;
    }
    let stats =
        connection.journeys().stats(pb::StatsRequest { journey: id.to_owned(), ..Default::default() }).await.unwrap();
    let entered = stats.get_ref().rows.first().map_or(0, |row| row.entered);
    let without_message = entered - counts.values().sum::<u64>();
    *counts.entry("unreachable".to_owned()).or_default() += without_message;
    counts.insert("not entered".to_owned(), CUSTOMERS - entered);
    counts.retain(|_, count| *count > 0);
    counts
}

/// The order of attempts decides whose messages a budget pays for, so only their number is certain.
fn without_reasons(counts: &BTreeMap<String, u64>) -> BTreeMap<String, u64> {
    let count = |name| counts.get(name).copied().unwrap_or(0);
    [("sent".to_owned(), count("sent") + count("sent later")), ("not entered".to_owned(), count("not entered"))].into()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_complete_check_counts_what_then_happens() {
    let shop = CampaignFixture::start().await;
    let rival = journey("rival", "entry: {schedule: {cron: '0 10 * * wed', audience: {segment: pro}}}");
    shop.apply(&format!("{SHARED}---\n{rival}")).await;
    for seed in 0..CUSTOMERS {
        add_customer(&shop, seed).await;
    }
    let mut today = date(2026, 3, 2);
    let mut seen = BTreeMap::new();
    for seed in 0..if std::env::var_os("BATON_FULL").is_some() { 100 } else { 12 } {
        let id = format!("b{seed}");
        let visitors = (0..CUSTOMERS).filter(|customer| pick(*customer, &id, &[true, false, false]));
        accepted(
            shop.node.connection(),
            visitors.map(|it| track(&format!("c{it}"), &id, "Visited", &json!({}))).collect(),
        )
        .await;
        let text = broadcast(seed, today);
        let mut expected = forecast(&shop, &id, &text).await;
        shop.apply(&text).await;
        today += 8.days();
        shop.caller.run(&format!("cluster advance-clock {today}T09:00:00Z")).await;
        let mut actual = outcomes(&shop, &id).await;
        seen.extend(expected.clone());
        if text.contains("budget") {
            expected = without_reasons(&expected);
            actual = without_reasons(&actual);
        }
        assert_eq!(expected, actual, "seed {seed}: {text}");
    }
    for outcome in ["sent", "sent later", "render", "consent", "suppression_list", "budget", "guard"] {
        assert!(seen.contains_key(outcome), "no broadcast had the outcome {outcome}: {seen:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn earlier_steps_use_the_budget_first() {
    let shop = CampaignFixture::start().await;
    for id in ["ada", "bob", "cy"] {
        shop.join(id, json!({})).await;
    }
    let first = "steps: [{id: first, message: {channel: email, template: note}}, {id: wait, delay: {for: 1d}}, ";
    let text = journey("sale", "entry: {schedule: {at: now}}, budget: {amount: 4}").replace("steps: [", first);
    let audience = shop.run("journey audience sale send", &text).await;
    assert!(audience.contains("sent 1 not sent budget 2"), "{audience}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_earlier_message_that_fails_leaves_no_gap_to_wait_for() {
    let shop = CampaignFixture::start().await;
    let rival = journey("rival", "entry: {schedule: {at: '2026-03-02T10:00:00Z'}}").replace("note", "personal");
    shop.apply(&format!("{SHARED}---\n{rival}")).await;
    shop.join("ada", json!({"name": "Ada"})).await;
    shop.join("bob", json!({})).await;
    let text = journey("sale", "entry: {schedule: {at: '2026-03-02T11:00:00Z'}}, policies: [gap]");
    let audience = shop.run("journey audience sale", &text).await;
    assert!(audience.contains("sent 1 bob not sent max_defer 1 ada"), "{audience}");
    assert!(!audience.contains("customer.name"), "{audience}");
}
