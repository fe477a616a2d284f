//! Tests values, aliases of events and the purposes of topics.

use super::publish_files;

const ALIASES: &str =
    "{kind: EventAliases, id: default, aliases: {Bought: {was: Order Placed}, Order Placed: {was: Order Completed}}}";

const VALUES: &str = "{kind: Values, id: default, values: {plan: pro}}";

fn error(texts: &[&str]) -> String {
    publish_files(&[("t.yaml", &texts.join("\n---\n"))]).unwrap_err().remove(0).message
}

#[test]
fn a_document_is_the_same_under_every_name_of_its_event() {
    let documents = "
{kind: Journey, id: a, category: service, entry: {event: NAMES, where: \"event.name == 'NAME'\"}, exit: [{event: NAME}],
 goal: {event: NAME, within: 1d}, steps: [{id: s, update_profile: {set: {last: {value: {event: Bought}}}}}]}
---
{kind: Segment, id: b, rule: {did: {event: NAME}}}";
    let digests = |aliases: &str, names: &str, name: &str| {
        let text = documents.replace("NAMES", names).replace("NAME", name);
        let set = publish_files(&[("a.yaml", aliases), ("t.yaml", &text)]).unwrap();
        (set.journeys["a"].digest, set.segments[0].digest)
    };
    let original = digests("", "[Order Completed]", "Order Completed");
    assert_eq!(digests(ALIASES, "[Bought, Order Completed]", "Bought"), original);
    assert_eq!(digests(ALIASES, "[Order Placed]", "Order Placed"), original);
    assert_ne!(digests("", "[Bought]", "Bought"), original);
}

#[test]
fn a_value_is_inserted_into_any_string() {
    let segment = |plan: &str| format!("{{kind: Segment, id: a, rule: \"customer.traits.plan == '{plan}'\"}}");
    let digest = |plan| publish_files(&[("v.yaml", VALUES), ("t.yaml", &segment(plan))]).unwrap().segments[0].digest;
    assert_eq!(digest("{{values.plan }}"), digest("pro"));
    assert_eq!(error(&[VALUES, &segment("{{ values.plna }}")]), "unknown value `plna`: did you mean `plan`?");
}

#[test]
fn invalid_values_and_aliases_are_refused() {
    let large = format!("{{kind: Values, id: default, values: {{a: {}}}}}", "x".repeat(8_000));
    let repeated = format!("{{kind: Template, id: t, text: '{}'}}", "{{ values.a }}".repeat(200));
    for (texts, expected) in [
        (&[&*ALIASES.replace("was: Order Completed", "was: Bought")][..], "form a cycle"),
        (&[&ALIASES.replace("default", "mine")], "write `id: default`"),
        (&[&VALUES.replace("pro", "'{{ customer.email }}'")], "a value is plain text"),
        (&[&large, &repeated], "values add more than"),
    ] {
        assert!(error(texts).contains(expected), "{}", error(texts));
    }
}

#[test]
fn a_marketing_journey_takes_the_purpose_of_its_topic() {
    let taxonomy = "{kind: Channel, id: email, type: email}
---
{kind: Template, id: t, subject: S, text: T}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Purpose, id: other, legal_basis: consent}
---
{kind: Topic, id: news, default: subscribed, purpose: ads}
---
{kind: Topic, id: bare, default: subscribed}";
    let journey = |fields: &str, second: &str| {
        let step = |id, topic| format!("{{id: {id}, message: {{channel: email, template: t{topic}}}}}");
        format!(
            "{{kind: Journey, id: a, entry: {{api: true}}, topic: news, {fields}, steps: [{}, {}]}}",
            step("x", ""),
            step("y", second)
        )
    };
    for (fields, expected) in [
        ("category: marketing", Some("ads")),
        ("category: marketing, purpose: other", Some("other")),
        ("category: service", None),
    ] {
        let set = publish_files(&[("s.yaml", taxonomy), ("t.yaml", &journey(fields, ""))]).unwrap();
        assert_eq!(set.journeys["a"].purpose.as_ref().map(ToString::to_string).as_deref(), expected, "{fields}");
    }
    assert!(error(&[taxonomy, &journey("category: marketing", ", topic: bare")]).contains("the same purpose"));
}
