//! Converts between a value of a document and the inputs that show it.

use jiff::civil::{Date, DateTime, Time};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::comparison::{PROPERTIES, TRAITS};
use super::names::NameSuggestions;
use super::subjects;

pub(super) const UNITS: [(&str, &str); 6] =
    [("s", "seconds"), ("m", "minutes"), ("h", "hours"), ("d", "days"), ("w", "weeks"), ("mo", "months")];

/// The audience option that means all customers.
pub(super) const EVERYONE: &str = "*";

const PROPERTY_PATH_START: &str = "event.properties.";

/// How a document value maps to form inputs. Invalid input is kept as a string, so that it is saved and validation
/// reports it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum FieldCodec {
    /// A string. An empty input removes the field.
    Optional,
    /// A string that stays when it is empty.
    Required,
    /// The whole text of a document.
    Yaml,
    Number,
    /// `true`, or empty for the default.
    Flag,
    /// The name of the property that an expression reads.
    PropertyName,
    /// The names below `event.properties`, joined by dots.
    PropertyPath,
    /// The name of the trait that an expression reads.
    TraitName,
    /// The subjects of variants A and B.
    Subjects,
    /// The trait, operator and value of a Liquid condition.
    Condition,
    /// A fraction, shown as a percentage.
    Percent,
    /// Strings, separated by commas.
    List,
    /// An amount and a unit. Any other text, such as `1h30m`, is an amount without a unit.
    Duration,
    /// The name and the number of a map's only field, as in `{at_least: 3}`.
    Bound,
    /// The name, operator and value of a comparison with a trait.
    Trait,
    /// The name, operator and value of a comparison with an event property.
    Property,
    /// The source and the text of a template variable's value.
    Binding,
    /// `enters` or `exits`, and a segment.
    Membership,
    /// The segment to send to, and the one to leave out.
    Audience,
    /// The mode (`local`, `zone` or `now`), date, time and time zone of a broadcast.
    Schedule,
}

impl FieldCodec {
    /// Returns the contents of each input, or `None` if the inputs cannot express the value.
    pub(super) fn to_inputs(self, value: Option<&Value>) -> Option<Vec<String>> {
        Some(self.split(value)?.iter().map(|part| unix_lines(part)).collect())
    }

    /// The part of the value for each input, with its original line breaks.
    fn split(self, value: Option<&Value>) -> Option<Vec<String>> {
        let parts = |parts: &[&str]| Some(parts.iter().copied().map(str::to_owned).collect());
        let Some(value) = value else {
            return match self {
                Self::Duration => parts(&["", "d"]),
                Self::Bound => parts(&["at_least", "1"]),
                Self::Binding => parts(&["text", ""]),
                Self::Condition => parts(&["", "==", ""]),
                Self::Audience => parts(&[EVERYONE, ""]),
                Self::Trait | Self::TraitName | Self::Property | Self::Membership | Self::Schedule | Self::Subjects => {
                    None
                }
                _ => parts(&[""]),
            };
        };
        match self {
            Self::Percent if value.is_number() => parts(&[&((value.as_f64()? * 1e10).round() / 1e8).to_string()]),
            Self::Optional | Self::Required | Self::Yaml | Self::Number | Self::Percent => parts(&[&scalar(value)?]),
            Self::List => parts(&[&value.as_array()?.iter().map(scalar).collect::<Option<Vec<_>>>()?.join(", ")]),
            Self::Duration => {
                let text = scalar(value)?;
                let (amount, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(0));
                let is_simple = !amount.is_empty() && UNITS.iter().any(|(known, _)| *known == unit);
                parts(&if is_simple { [amount, unit] } else { [&text, ""] })
            }
            Self::Membership if value.is_string() => parts(&<[_; 2]>::from(value.as_str()?.split_once(' ')?)),
            Self::Bound | Self::Membership => {
                let (name, value) = value.as_object().filter(|fields| fields.len() == 1)?.iter().next()?;
                parts(&[name, &scalar(value)?])
            }
            Self::Flag => parts(&[if value.as_bool()? { "true" } else { "" }]),
            Self::PropertyName => parts(&[&PROPERTIES.name_in(value.as_str()?)?]),
            Self::PropertyPath => parts(&[value.as_str()?.strip_prefix(PROPERTY_PATH_START)?]),
            Self::TraitName => parts(&[&TRAITS.name_in(value.as_str()?)?]),
            Self::Subjects => parts(&subjects::split(value.as_str()?)?),
            Self::Condition => {
                let (name, rest) = value.as_str()?.strip_prefix("customer.")?.split_once(' ')?;
                let (operator, operand) = rest.split_once(' ')?;
                let bare = operand
                    .strip_prefix('"')
                    .and_then(|rest| rest.strip_suffix('"'))
                    .or(is_literal(operand).then_some(operand));
                parts(&[name, operator, bare.filter(|bare| !bare.contains('"'))?])
            }
            Self::Trait => TRAITS.parse(value.as_str()?),
            Self::Property => PROPERTIES.parse(value.as_str()?),
            Self::Binding => match value.as_str().map(|text| (text, TRAITS.name_in(text))) {
                Some((_, Some(name))) => parts(&["trait", &name]),
                Some((expression, None)) => parts(&["expression", expression]),
                None => parts(&["text", &scalar(value.get("value").unwrap_or(value))?]),
            },
            Self::Audience => {
                let (first, second) = value.get("all").map_or((value, value), |all| (&all[0], &all[1]));
                let to = first["segment"].as_str().unwrap_or(EVERYONE);
                let without = second["not"]["segment"].as_str().unwrap_or("");
                parts(&[to, without]).filter(|_| audience(to, without).as_ref() == Some(value))
            }
            Self::Schedule => parts(&schedule_parts(value.as_str()?)?),
        }
    }

    /// Converts submitted inputs to a value. `None` removes the field.
    pub(super) fn parse_inputs(self, inputs: &[String], names: &NameSuggestions) -> Option<Value> {
        let [first, second, third, fourth] = [0, 1, 2, 3].map(|index| inputs.get(index).map_or("", String::as_str));
        Some(match self {
            Self::Required | Self::Yaml => first.into(),
            Self::Trait => TRAITS.write(first.trim(), second, third.trim(), names).into(),
            Self::Property => PROPERTIES.write(first.trim(), second, third.trim(), names).into(),
            Self::Audience => audience(first, second)?,
            Self::TraitName => TRAITS.field(first.trim()).into(),
            Self::Subjects => subjects::join([first, second]).into(),
            _ if first.trim().is_empty() => return None,
            Self::Optional => first.into(),
            Self::Number => number(first),
            Self::Flag => true.into(),
            Self::PropertyName => PROPERTIES.field(first.trim()).into(),
            Self::PropertyPath => format!("{PROPERTY_PATH_START}{}", first.trim()).into(),
            Self::Condition
                if is_literal(third) && (matches!(second, "<" | ">") || !names.is_string("traits", first)) =>
            {
                format!("customer.{} {second} {third}", first.trim()).into()
            }
            Self::Condition => format!("customer.{} {second} \"{third}\"", first.trim()).into(),
            Self::Percent => number(first.trim_end_matches([' ', '%']))
                .as_f64()
                .map_or(first.into(), |it| ((it * 1e8).round() / 1e10).into()),
            Self::List => first.split(',').map(str::trim).filter(|item| !item.is_empty()).collect(),
            // The amount may have been typed with its unit.
            Self::Duration if first.contains(char::is_alphabetic) => first.trim().into(),
            Self::Duration => format!("{}{second}", first.trim()).into(),
            Self::Bound => json!({first: number(second)}),
            Self::Membership => json!({first: second}),
            Self::Binding => match first {
                "trait" => TRAITS.field(second.trim()).into(),
                "expression" => second.into(),
                _ if second.is_empty() => return None,
                _ if number(second).as_number().is_some_and(|it| it.to_string() == second) => number(second),
                _ => json!({"value": second}),
            },
            Self::Schedule => schedule([first, second, third, fourth]).into(),
        })
    }
}

/// Normalises line breaks to LF. Browsers send every line break as CR LF.
pub(super) fn unix_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Null => Some(String::new()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Array(_) | Value::Object(_) => None,
    }
}

fn number(text: &str) -> Value {
    serde_json::from_str(text).ok().filter(|it: &Value| it.is_i64() || it.is_f64()).unwrap_or_else(|| text.into())
}

fn is_literal(text: &str) -> bool {
    matches!(text, "true" | "false") || number(text).is_number()
}

fn audience(to: &str, without: &str) -> Option<Value> {
    let included = json!({"segment": to});
    let excluded = json!({"not": {"segment": without}});
    match (to, without) {
        (EVERYONE, "") => None,
        (EVERYONE, _) => Some(excluded),
        (_, "") => Some(included),
        _ => Some(json!({"all": [included, excluded]})),
    }
}

fn schedule([mode, date, time, zone]: [&str; 4]) -> String {
    let local = format!("{date}T{time}");
    let zoned = || local.parse::<DateTime>().ok()?.to_zoned_datetime(baton_model::time::zone(zone)?).ok();
    match mode {
        "now" => mode.to_owned(),
        "zone" if zone == "UTC" => format!("{local}:00Z"),
        "zone" => zoned().map_or_else(|| format!("{local}:00?[{zone}]"), |zoned| zoned.to_string()),
        _ => local,
    }
}

fn schedule_parts(at: &str) -> Option<[&str; 4]> {
    if at == "now" {
        return Some([at, "", "09:00", "UTC"]);
    }
    let (date, rest) =
        at.split_once('T').filter(|(date, _)| date.is_empty() || date.len() == 10 && date.parse::<Date>().is_ok())?;
    let time = rest.get(..5).filter(|time| time.parse::<Time>().is_ok()).unwrap_or_default();
    let zone = rest.strip_suffix(']').and_then(|rest| rest.split_once('[')).map_or("UTC", |(_, zone)| zone);
    ["local", "zone"].map(|mode| [mode, date, time, zone]).into_iter().find(|parts| schedule(*parts) == at)
}
