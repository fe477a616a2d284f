//! Builds events from the lines of a scenario.

use anyhow::{Context, Result, ensure};
use baton_model::event::{Event, EventKind};
use baton_model::text_id::{EventName, MessageId};
use baton_model::value::{Fields, Value};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::line::ScenarioLine;
use super::times;

const OPTIONS: [&str; 4] = ["@id", "@timestamp", "@sent_at", "@historical"];

/// Parses an `event` or `identify` line. Without `@id`, the event's id is derived from the line.
pub(crate) fn parse(line: &ScenarioLine, kind: EventKind, now: Timestamp, zone: &TimeZone) -> Result<Event> {
    let is_named = kind == EventKind::Track || line.words.is_empty();
    ensure!(is_named, "unexpected `{}`: expected `trait=value`", line.phrase());
    let name = if kind == EventKind::Track { line.phrase() } else { kind.name().to_owned() };
    let named = |name: &str| line.named.get(name);
    // A time of day is on the date of the line, so that it can be in the past.
    let today = now.to_zoned_datetime(zone.clone()).start_of_day()?.timestamp();
    let from = |text: &str| if text.starts_with(['+', '-']) { now } else { today };
    let instant = |name: &str| named(name).map(|text| times::parse(text, from(text), zone)).transpose();
    let id = named("@id").cloned().unwrap_or_else(|| format!("line-{}", line.number));
    let mut properties = Fields::new();
    let mut context = Fields::new();
    let mut traits = Fields::new();
    for (name, value) in line.named.iter().filter(|(name, _)| !OPTIONS.contains(&name.as_str())) {
        ensure!(!name.starts_with('@'), "unknown option `{name}`: expected one of {}", OPTIONS.join(", "));
        let json = serde_json::from_str(value).ok().filter(|_| !line.quoted.contains(name));
        let value = json.unwrap_or_else(|| Value::from(value.as_str()));
        let (fields, path) = match (name.strip_prefix("context."), kind) {
            (Some(path), _) => (&mut context, path),
            (None, EventKind::Identify) => (&mut traits, name.as_str()),
            (None, _) => (&mut properties, name.as_str()),
        };
        set_field(fields, path, value);
    }
    let event = Event {
        message_id: MessageId::new(&id)?,
        former_message_id: None,
        origin: None,
        kind,
        name: EventName::new(&name).context("write the name of the event after `event`")?,
        client_timestamp: named("@timestamp").cloned(),
        timestamp: instant("@timestamp")?,
        sent_at: instant("@sent_at")?,
        historical: named("@historical").map_or(Ok(false), |value| value.parse()).context("invalid `@historical`")?,
        properties: properties.into(),
        context: context.into(),
        traits,
    };
    ensure!(
        event.weight() <= Event::WEIGHT_MAX,
        "the event is too large: expected at most {} bytes",
        Event::WEIGHT_MAX
    );
    Ok(event)
}

/// Sets the field at a dotted path.
fn set_field(fields: &mut Fields, path: &str, value: Value) {
    let Some((first, rest)) = path.split_once('.') else {
        fields.insert(path.to_owned(), value);
        return;
    };
    let inner = fields.entry(first.to_owned()).or_insert_with(|| Value::Map(Fields::new()));
    if let Value::Map(inner) = inner {
        set_field(inner, rest, value);
    }
}
