//! Tests of compiling and evaluating small inline recipes.

mod providers;
mod replies;
mod webhooks;

use std::collections::BTreeMap;

use baton_model::value::{Fields, Value};

use crate::{HttpRequest, HttpResponse, ProviderAccount, Recipe, ReplyKeyword, ResponseClass, built_in};

const HEAD: &str = "channel: sms\nneeds: [token]\n";
const RESPONSE_RULES: &str = "answers: [{when: status == 200, accepted: body.id}]\n";

fn account(text: &str, given: &[(&str, &str)]) -> ProviderAccount {
    ProviderAccount::new(Recipe::read("r.yaml", text).unwrap(), &given.iter().copied().collect()).unwrap()
}

fn request(written: &str, message: &str) -> Result<HttpRequest, String> {
    let message: Fields = serde_json::from_str(message).unwrap();
    account(&format!("{HEAD}{RESPONSE_RULES}request: {written}"), &[("token", "t")])
        .request(&message)
        .map_err(|error| error.to_string())
}

#[test]
fn built_in_recipes_are_valid() {
    for (name, text) in built_in() {
        let faults = Recipe::read(name, text).err().unwrap_or_default();
        assert_eq!(faults.iter().map(ToString::to_string).collect::<Vec<_>>(), [""; 0]);
        assert_eq!(Recipe::read(name, text).unwrap().warnings(), [""; 0], "{name}");
    }
}

#[test]
fn errors_in_sync_recipes_suggest_a_fix() {
    let text = format!(
        "{RESPONSE_RULES}needs: [token]\nadd: {{post: 'https://a.example'}}\nremove: {{delete: 'https://a.example'}}"
    );
    for (right, wrong, expected) in [
        ("remove:", "request:", "`add` and `remove`"),
        ("needs:", "channel: sms\nneeds:", "`add` and `remove`"),
        ("{post:", "{batch: 0, post:", "from 1 to 10000"),
        ("{delete:", "{auth: {bearer: token}, delete:", "applies to both"),
        ("[{when:", "[{when: 'true', opted_out: true}, {when:", "use `refused`"),
        ("delete: 'https://a.example", "delete: 'https://{{ list }}", "allowed hosts"),
    ] {
        let errors = Recipe::read("r.yaml", &text.replace(right, wrong)).unwrap_err();
        assert!(errors[0].message.contains(expected), "{wrong}: {errors:?}");
    }
}

#[test]
fn idempotency_keys_may_have_a_lifetime() {
    let stated = |line: &str| {
        let recipe =
            Recipe::read("r.yaml", &format!("{HEAD}{RESPONSE_RULES}request: {{post: 'https://a.example'}}\n{line}"))
                .unwrap();
        (recipe.is_idempotent, recipe.idempotency_window.map(|window| window.as_secs()))
    };
    assert_eq!([stated(""), stated("idempotent: false")], [(false, None); 2]);
    assert_eq!(stated("idempotent: true"), (true, None));
    assert_eq!(stated("idempotent: 30m"), (true, Some(1_800)));
    assert_eq!(stated("idempotent: 2d"), (true, Some(172_800)));
}

#[test]
fn outcomes_that_can_match_nothing_are_warned_of() {
    let events = "events: [{when: 'true', is: delivered}]";
    for (sent, outcomes, warning) in [
        ("to", format!("verify: password, {events}"), Some("cannot be matched to a message")),
        ("data.ref", format!("verify: password, ref: item.r, {events}"), Some("cannot be matched to a message")),
        ("ref", format!("verify: password, {events}"), Some("cannot be matched to a message")),
        ("ref_parts[0]", format!("verify: password, ref: item.r, {events}"), None),
        ("callback", format!("verify: callback, {events}"), None),
        ("to", format!("verify: password, id: item.id, {events}"), None),
        ("to", format!("verify: callback, id: item.id, {events}"), Some("every webhook is refused")),
        ("callback", "verify: callback, replies: {from: item.from}".to_owned(), Some("cannot verify replies")),
        ("to", "verify: password".to_owned(), Some("without `events` or `replies`")),
    ] {
        let request = format!("request: {{post: 'https://a.example', json: {{a: ['{{{{ {sent} }}}}']}}}}");
        let warnings = Recipe::read("r.yaml", &format!("{HEAD}{RESPONSE_RULES}{request}\noutcomes: {{{outcomes}}}"))
            .unwrap()
            .warnings();
        assert_eq!(warnings.len(), usize::from(warning.is_some()), "{sent}, {outcomes}: {warnings:?}");
        assert!(warning.is_none_or(|part| warnings[0].contains(part)), "{sent}, {outcomes}: {warnings:?}");
    }
}

#[test]
fn values_keep_their_type_and_missing_ones_are_omitted() {
    let message = r#"{"body": "a \"b\"", "data": {"n": 2, "all": [1, true]}}"#;
    for (shape, json) in [
        (r#"{a: "{{ data.n }}", b: "{{ data.all }}", c: "{{ data.n }} cups"}"#, r#"{"a":2,"b":[1,true],"c":"2 cups"}"#),
        (r#"{a: "{{ title }}", b: "<{{ title }}>", c: "{{ data.none }}", d: 1}"#, r#"{"d":1}"#),
        (r#"{a: {b: ["{{ title }}"]}, c: {}, d: [], e: null}"#, r#"{"c":{},"d":[],"e":null}"#),
        (r#"[{$when: title != null, a: 1}, {$when: data.n > 1, b: "{{ body }}!"}]"#, r#"[{"b":"a \"b\"!"}]"#),
        (r#""{{ {'a': {'b': '}}'}} }}""#, r#"{"a":{"b":"}}"}}"#),
    ] {
        assert_eq!(request(&format!("{{post: 'https://a.example', json: {shape}}}"), message).unwrap().body, json);
    }
}

#[test]
fn strings_are_escaped_in_url_header_and_form() {
    let written = r#"{post: "https://a.example/{{ to }}/x?q={{ body }}", headers: {X-A: "<{{ body }}>"}, form: {b: "{{ body }}", l: [1, 2]}}"#;
    let made = request(written, r#"{"to": "../a?b#c", "body": "é&x=1\r\nX-B: 2"}"#).unwrap();
    assert_eq!(made.url, "https://a.example/..%2Fa%3Fb%23c/x?q=%C3%A9%26x%3D1%0D%0AX-B:%202");
    assert_eq!(made.headers[0], ("x-a".to_owned(), "<é&x=1  X-B: 2>".to_owned()));
    assert_eq!(made.body, "b=%C3%A9%26x%3D1%0D%0AX-B%3A+2&l=1&l=2");
    assert!(request(written, r#"{"to": "..", "body": "a"}"#).is_err());
}

#[test]
fn first_matching_rule_classifies_the_response() {
    let response_rules = "answers:
  - {when: status == 200, accepted: body.id}
  - {when: body.code == 1, refused: body.message}
  - {when: status == 429, throttled: true, after: body.wait}
  - {when: status >= 400, unknown: true}";
    let account =
        account(&format!("{HEAD}request: {{post: 'https://a.example'}}\n{response_rules}"), &[("token", "t")]);
    let verdict = |status, body: &str| {
        let response = HttpResponse { status, headers: Value::Null, body: serde_json::from_str(body).unwrap() };
        account
            .verdict(&response, &Fields::new())
            .map(|verdict| (verdict.class, verdict.detail, verdict.after.map(|after| after.as_secs())))
    };
    assert_eq!(verdict(200, r#"{"id": 7}"#), Some((ResponseClass::Accepted, Some("7".to_owned()), None)));
    assert_eq!(verdict(200, r#""<html>""#), None, "an acceptance without its id");
    assert_eq!(verdict(400, r#"{"code": 1}"#), Some((ResponseClass::Refused, None, None)));
    assert_eq!(verdict(429, r#"{"wait": "5"}"#), Some((ResponseClass::Throttled, None, Some(5))));
    assert_eq!(verdict(429, r#"{"wait": -1}"#), Some((ResponseClass::Throttled, None, None)));
    assert_eq!(verdict(502, "null"), Some((ResponseClass::Unknown, None, None)));
}

#[test]
fn errors_have_a_position_and_suggest_a_fix() {
    let right = format!(
        "{HEAD}request:\n  post: https://a.example/\n  auth: {{bearer: token}}\n  json: {{to: '{{{{ to }}}}'}}\n{RESPONSE_RULES}"
    );
    for (from, to, expected_error) in [
        ("{{ to }}", "{{ to", "6:14: request.json.to: has a `{{` without a closing `}}`"),
        ("{{ to }}", "{{ subject }}", "6:14: request.json.to: "),
        ("'{{ to }}'", "{{ to }}", "quotes"),
        ("bearer: token", "bearer: key", "request.auth: the key `key` is not declared: add it to `needs`"),
        ("bearer:", "digest:", "`bearer`"),
        ("https://a.example/", "a.example", "4:9: request.post: is not a URL"),
        ("https://a.example/", "'https://{{ to }}/'", "hosts: must list the allowed hosts"),
        ("[token]", "[token, body]", "needs: invalid key name `body`"),
        ("sms\nneeds: [token]", "email\nneeds: [token, extras]", "needs: invalid key name `extras`"),
        ("channel: sms", "channel: push", "platforms: is required for `channel: push`"),
        ("accepted: body.id", "accepted: body.id, refused: true", "answers[0]: must have exactly one of"),
        ("answers:", "idempotent: soon\nanswers:", "idempotent: must be `true`, `false`, or how long"),
        ("answers:", "idempotent: 0h\nanswers:", "idempotent: must be"),
        ("answers:", "outcomes: {verify: {signature: rsa, header: a}}\nanswers:", "`ed25519`"),
        ("accepted:", "refused:", "answers: at least one entry must have `accepted`"),
        ("answers:", "outcomes: {verify: md5}\nanswers:", "outcomes.verify: unknown verification method `md5`"),
        ("answers:", "outcomes: {verify: []}\nanswers:", "outcomes.verify: is empty"),
        ("answers:", "outcomes: {verify: password, each: 'body[0]'}\nanswers:", "outcomes.each: is not a field path"),
        (
            "answers:",
            "outcomes: {verify: password, events: [{when: 'true', is: failed}]}\nanswers:",
            "use `undelivered`",
        ),
    ] {
        let faults = Recipe::read("r.yaml", &right.replace(from, to)).err().unwrap_or_default();
        assert!(faults.iter().any(|fault| fault.to_string().contains(expected_error)), "{to}: {faults:?}");
    }
    let wrong = |given: &[(&str, &str)]| {
        let given: BTreeMap<_, _> = given.iter().copied().collect();
        ProviderAccount::new(Recipe::read("r.yaml", &right).unwrap(), &given).err().unwrap().to_string()
    };
    assert_eq!(wrong(&[("token", " ")]), "token is missing: the recipe requires it");
    assert_eq!(wrong(&[("tokn", "t")]), "tokn is not a key of this provider's recipe: expected `token`");
}

#[test]
fn a_keyword_is_the_whole_text_however_it_is_written() {
    for (text, keyword) in [
        ("STOP", Some(ReplyKeyword::Stop)),
        (" Opt-out. ", Some(ReplyKeyword::Stop)),
        ("stop all", Some(ReplyKeyword::Stop)),
        ("ARRE\u{302}T", Some(ReplyKeyword::Stop)),
        ("Стоп", Some(ReplyKeyword::Stop)),
        ("unstop", Some(ReplyKeyword::Start)),
        ("Aide?", Some(ReplyKeyword::Help)),
        ("STOP STOP", Some(ReplyKeyword::Stop)),
        ("Please stop texting me, thanks!", Some(ReplyKeyword::Stop)),
        ("stop the order please", None),
        ("thank you", None),
        ("do not stop", None),
        ("yes", None),
        ("", None),
    ] {
        assert_eq!(ReplyKeyword::parse(text), keyword, "{text}");
    }
}
