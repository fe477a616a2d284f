//! Refuses misspelled lines. They would otherwise do nothing, or make an `expect no` that can never fail.

use anyhow::{Context, Result, bail, ensure};
use baton_journey::definitions::Definitions;
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::reason::ReasonCode;

use super::line::ScenarioLine;

/// Decisions, their arguments, and their attributes apart from `until` and `within`.
const DECISIONS: [(&str, &str, &str); 14] = [
    ("send", "CHANNEL STEP", "journey to subject contains visit id"),
    ("drop defer cancel hold render_error fail dead", "CHANNEL STEP", "journey reason refused_by detail visit id"),
    ("expire guard_false unknown release permit send_after_exit", "CHANNEL STEP", "journey visit id"),
    ("none", "STEP", "reason refused_by detail"),
    ("enter", "JOURNEY", "id"),
    ("refuse", "JOURNEY", "reason refused_by detail"),
    ("leave", "STEP", "journey to by visit"),
    ("follow", "JOURNEY", "step to from"),
    ("exit", "JOURNEY", "reason step goal"),
    ("goal", "JOURNEY", "value"),
    ("segment", "SEGMENT CHANGE", ""),
    ("bound", "", "reason refused_by detail"),
    ("reject", "REASON FIELD", "detail"),
    ("paused resumed duplicate nothing", "", ""),
];

/// Checks a line against the documents that are published at its time.
pub(crate) fn check(line: &ScenarioLine, documents: &Definitions) -> Result<()> {
    let words: Vec<&str> = line.words.iter().map(String::as_str).collect();
    match (line.verb.as_str(), words.as_slice()) {
        ("event" | "identify" | "if-sent" | "if-waits", _) => return Ok(()),
        ("expect", ["no", "nothing", ..]) => bail!("write `expect nothing`, or `expect no` and a decision"),
        ("expect", ["no", verb, words @ ..]) => {
            let given = arguments(line, verb, words)?.split(' ').zip(words.iter().copied());
            // A journey chooses its own exit reasons.
            let named = line.named.iter().filter(|(name, _)| *verb != "exit" || *name != "reason");
            let mut all = given.chain(named.map(|(name, value)| (name.as_str(), value.as_str())));
            return all.try_for_each(|(kind, id)| exists(&kind.to_lowercase(), id, documents));
        }
        ("expect", [verb, words @ ..]) => return arguments(line, verb, words).map(drop),
        ("kill-switch", [kind, id, ..]) => exists(kind, id, documents)?,
        ("provider", [id, ..]) => exists("channel", id, documents)?,
        _ => {}
    }
    let options = match line.verb.as_str() {
        "pause" | "kill-switch" => "until",
        "report" | "retry" => "refused",
        "resend" => "refused request",
        "approve" | "reject" => "choice confidence",
        "end" => "key",
        _ => "",
    };
    attributes(line, options)
}

/// Checks the form of an expectation, and returns what its arguments are.
fn arguments(line: &ScenarioLine, verb: &str, words: &[&str]) -> Result<&'static str> {
    let all = || DECISIONS.map(|(verbs, ..)| verbs).join(" ").replace(' ', ", ");
    let found = DECISIONS.iter().find(|(verbs, ..)| verbs.split(' ').any(|known| known == verb));
    let (_, arguments, known) =
        found.with_context(|| format!("unknown decision `{verb}`: expected one of {}", all()))?;
    ensure!(words.len() <= arguments.split_whitespace().count(), "too many words: expected `{verb} {arguments}`");
    attributes(line, &format!("{known} until within")).map(|()| *arguments)
}

fn attributes(line: &ScenarioLine, known: &str) -> Result<()> {
    let known: Vec<_> = known.split_whitespace().collect();
    let Some(name) = line.named.keys().find(|name| !known.contains(&name.as_str())) else { return Ok(()) };
    ensure!(!known.is_empty(), "unknown attribute `{name}`: `{}` takes none", line.verb);
    bail!("unknown attribute `{name}`: expected {}", known.join(", "))
}

fn exists(kind: &str, id: &str, documents: &Definitions) -> Result<()> {
    let steps = documents.journeys.values().flat_map(|journey| journey.steps.iter()).map(|step| step.id.to_string());
    let known: Vec<String> = match kind {
        "channel" => {
            documents.taxonomy.channels.keys().map(ToString::to_string).chain([CALL_CHANNEL.to_owned()]).collect()
        }
        "journey" => documents.journeys.keys().map(ToString::to_string).collect(),
        "segment" => documents.segments.iter().map(|segment| segment.id.to_string()).collect(),
        "step" => steps.chain(documents.templates.keys().map(ToString::to_string)).collect(),
        "reason" => ReasonCode::ALL.iter().map(|code| code.as_str().to_owned()).collect(),
        "change" => vec!["entered".to_owned(), "left".to_owned()],
        _ => return Ok(()),
    };
    ensure!(known.iter().any(|known| known == id), "unknown {kind} `{id}`: expected one of {}", known.join(", "));
    Ok(())
}
