//! The documents, customers and events of the company. They are the same in every run.

use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::{identify, track};
use xxhash_rust::xxh3::xxh3_64;

/// What all journeys refer to.
pub const BASE: &str = "
{kind: Channel, id: email, type: email}
---
{kind: Topic, id: offers, default: subscribed}
---
{kind: Purpose, id: marketing, legal_basis: consent}
---
{kind: Template, id: note, subject: News, text: 'Hello {{ customer.first_name }}'}
---
{kind: Policy, id: caps, applies_to: all, checks: [{frequency_cap: {scope: global, limit: 3, window: rolling 7d}}]}
";

/// A segment of one customer in a hundred.
pub const ONE_CITY: &str = "{kind: Segment, id: city, rule: customer.traits.city == 'city-7'}";

const MARKETING: &str = "kind: Journey, category: marketing, topic: offers, purpose: marketing";
const SEND: &str = "{id: send, message: {channel: email, template: note}}";

/// The number of event names.
const NAMES: u64 = 20;

/// So many journeys, and half as many segments. Of ten journeys, six are entered by an event, three by a segment and
/// one by a schedule.
pub fn documents(journeys: u64) -> String {
    let segments = journeys / 2;
    let all = [BASE.to_owned()].into_iter().chain((0..segments).map(segment));
    all.chain((0..journeys).map(|number| journey(number, segments))).collect::<Vec<_>>().join("\n---\n")
}

/// A journey that sends one message at a date and time in UTC. `audience` is a rule.
pub fn newsletter(id: &str, at: jiff::Timestamp, audience: Option<&str>) -> String {
    let audience = audience.map_or_default(|rule| format!(", audience: {rule}"));
    format!("{{{MARKETING}, id: {id}, entry: {{schedule: {{at: '{at:.0}'{audience}}}}}, steps: [{SEND}]}}")
}

/// 100 email templates of 20 KB, each with a journey.
pub fn large_documents() -> String {
    let row = format!("<tr><td>Hello {{{{ customer.first_name }}}}, {}</td></tr>", "some tea for you ".repeat(27));
    let pair = |number| {
        let step = format!("{{id: send, message: {{channel: email, template: t{number}}}}}");
        format!(
            "---\n{{kind: Template, id: t{number}, subject: Hello, text: Hello, html: '<table>{}</table>'}}\n\
             ---\n{{{MARKETING}, id: j{number}, entry: {{event: E{number}}}, steps: [{step}]}}\n",
            row.repeat(40)
        )
    };
    BASE.to_owned() + &(0..100).map(pair).collect::<String>()
}

/// The events that give a customer traits and marketing consent.
pub fn introduction(customer: u64) -> [pb::Event; 2] {
    let id = format!("c{customer}");
    let traits = json!({
        "email": format!("{id}@example.org"),
        "first_name": format!("Name{customer}"),
        "city": format!("city-{}", customer % 100),
        "plan": format!("plan-{}", customer % 20),
    });
    let consent = json!({"purpose": "marketing", "status": "granted"});
    [identify(&id, "traits", &traits), track(&id, "consent", "Consent Changed", &consent)]
}

/// A customer's event in one round: 40 % are page views, 25 % product views and 3 % orders.
pub fn action(customer: u64, round: u64) -> pb::Event {
    let draw = |what: &str, below| draw(&format!("{what} {customer} {round}"), below);
    let name = name(match draw("name", 100) {
        0..40 => 0,
        40..65 => 1,
        65..68 => 2,
        _ => 3 + draw("action", NAMES - 3),
    });
    let properties = json!({
        "category": format!("c{}", draw("category", 100)),
        "total": 5 + draw("total", 115),
        "url": format!("https://shop.example/p/{}", draw("url", 1_000_000)),
    });
    track(&format!("c{customer}"), &format!("e{round}"), &name, &properties)
}

fn segment(number: u64) -> String {
    let event = name(draw(&format!("segment {number}"), NAMES));
    let rule = match number % 4 {
        0 => format!("customer.traits.city == 'city-{number}'"),
        1 => format!(
            "{{did: {{event: {event}, where: event.properties.category == 'c{number}', times: {{at_least: 2}}, within: 30d}}}}"
        ),
        2 => format!(
            "{{aggregate: {{event: Order Completed, property: total, fn: sum, within: 90d, is: {{gte: {}}}}}}}",
            400 + 10 * number
        ),
        _ => format!(
            "{{all: [customer.traits.plan == 'plan-{}', {{did: {{event: {event}, times: {{at_least: 3}}, within: 7d}}}}]}}",
            number % 20
        ),
    };
    format!("{{kind: Segment, id: s{number}, rule: {rule}}}")
}

fn journey(number: u64, segments: u64) -> String {
    let segment = draw(&format!("journey {number}"), segments);
    let entry = match number % 10 {
        0..6 => {
            let event = name(1 + number % (NAMES - 1));
            format!("event: {event}, where: event.properties.category == 'c{}'", number % 100)
        }
        6..9 => format!("segment: {{enters: s{segment}}}"),
        _ => {
            let hour = 8 + number % 9;
            let weekday = 1 + number / 10 % 5;
            format!("schedule: {{cron: '0 {hour} * * {weekday}', audience: {{segment: s{segment}}}}}")
        }
    };
    let exit = name(NAMES - 1);
    let wait = "{id: wait, delay: {for: 1d}}";
    format!("{{{MARKETING}, id: j{number}, entry: {{{entry}}}, exit: [{{event: {exit}}}], steps: [{wait}, {SEND}]}}")
}

fn name(number: u64) -> String {
    match number {
        0 => "Page Viewed".to_owned(),
        1 => "Product Viewed".to_owned(),
        2 => "Order Completed".to_owned(),
        _ => format!("Action {}", number - 3),
    }
}

fn draw(seed: &str, below: u64) -> u64 {
    xxh3_64(seed.as_bytes()) % below
}
