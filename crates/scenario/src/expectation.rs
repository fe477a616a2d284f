//! An `expect` line, compared with what happened.

use anyhow::{Result, anyhow, bail, ensure};
use baton_model::time::saturating_add;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::line::ScenarioLine;
use super::observed::ObservedDecision;
use super::shard::ScenarioShard;
use super::times;

/// An `expect` covers the whole second that begins at its time. A timer fires one millisecond after its deadline, and
/// that adds up over a chain of steps.
pub(crate) const TIME_TOLERANCE: SignedDuration = SignedDuration::from_millis(999);

/// How far a failed expectation looks ahead, to report that its decision comes later.
const LOOK_AHEAD: SignedDuration = SignedDuration::from_hours(24 * 90);

/// The most decisions that a failure lists.
const SHOWN_MAX: usize = 8;

const NOT_RENDERED: &str = "a test cannot read the text of a message with catalog items or recommendations";

/// The decision that an `expect` line describes.
struct Expectation<'l> {
    verb: &'l str,
    words: &'l [String],
    line: &'l ScenarioLine,
    /// The instant of the line.
    at: Timestamp,
}

/// Checks an `expect` line against what happens from `at` to `end`.
pub(crate) fn check(
    line: &ScenarioLine,
    at: Timestamp,
    end: Timestamp,
    shard: &mut ScenarioShard,
    zone: &TimeZone,
) -> Result<()> {
    let period = at..=saturating_add(end, TIME_TOLERANCE);
    shard.fire_timers(*period.end()).map_err(|fault| anyhow!(fault))?;
    if let Some(until) = line.named.get("until") {
        times::parse(until, at, zone)?;
    }
    let mut now = shard.observed.iter_mut().filter(|observed| period.contains(&observed.at));
    let unwanted = match line.words.as_slice() {
        [] => bail!("write what is expected, such as `expect send email welcome`, or `expect nothing`"),
        [word] if word == "nothing" => now.find(|observed| !observed.expected),
        [word, verb, words @ ..] if word == "no" => {
            let wanted = Expectation { verb, words, line, at };
            let similar: Vec<_> = now.filter(|observed| wanted.resembles(observed)).collect();
            let reads_text = line.named.contains_key("contains") || line.named.contains_key("subject");
            ensure!(!reads_text || similar.iter().all(|observed| observed.body.is_some()), NOT_RENDERED);
            similar.into_iter().find(|observed| wanted.matches(observed, zone))
        }
        [verb, words @ ..] => {
            let wanted = Expectation { verb, words, line, at };
            let Some(found) = now.find(|observed| !observed.expected && wanted.matches(observed, zone)) else {
                // The scenario ends here, so a fault in its future does not matter.
                let _ = shard.advance(saturating_add(at, LOOK_AHEAD));
                bail!("{}{}", expected(line, at, zone), wanted.actual(&shard.observed, zone));
            };
            found.expected = true;
            None
        }
    };
    unwanted.map_or(Ok(()), |found| bail!("{}{}", expected(line, at, zone), row("actual", found, zone)))
}

/// Fails if a decision that must be expected, such as a send, has no `expect` line.
pub(crate) fn check_complete(decisions: &[ObservedDecision], zone: &TimeZone) -> Result<()> {
    let overlooked = decisions.iter().filter(|observed| observed.must_be_expected() && !observed.expected);
    let rows: String = overlooked.take(SHOWN_MAX).map(|observed| row("actual", observed, zone)).collect();
    ensure!(rows.is_empty(), "expected  no other message or error up to this line{rows}");
    Ok(())
}

fn expected(line: &ScenarioLine, at: Timestamp, zone: &TimeZone) -> String {
    let (_, wanted) = line.text.split_once("expect").unwrap_or_default();
    format!("expected  {}  {}", times::display(at, zone), wanted.trim())
}

fn row(label: &str, observed: &ObservedDecision, zone: &TimeZone) -> String {
    format!("\n    {label:8}  {}", observed.summary(zone))
}

/// Whether something happened at the instant of a line, or followed from the deadlines of that instant.
fn is_at(happened: Timestamp, at: Timestamp) -> bool {
    (SignedDuration::ZERO..=TIME_TOLERANCE).contains(&happened.duration_since(at))
}

impl Expectation<'_> {
    fn matches(&self, observed: &ObservedDecision, zone: &TimeZone) -> bool {
        self.resembles(observed)
            && self.line.named.iter().all(|(name, value)| self.has_attribute(observed, name, value, zone))
    }

    /// Whether a decision matches, ignoring its attributes.
    fn resembles(&self, observed: &ObservedDecision) -> bool {
        observed.verb == self.verb
            && self.words.len() <= observed.words.len()
            && self.words.iter().zip(&observed.words).all(|(word, spellings)| spellings.contains(word))
    }

    fn has_attribute(&self, observed: &ObservedDecision, name: &str, value: &str, zone: &TimeZone) -> bool {
        match name {
            "until" => observed.next.is_some_and(|next| times::matches(value, next, self.at, zone)),
            "within" => true,
            "contains" => observed.body.as_ref().is_some_and(|body| body.contains(value)),
            _ => observed.attributes.get(name).is_some_and(|got| got == value),
        }
    }

    /// Describes, for a failure message, the most similar decision or else the latest ones.
    fn actual(&self, decisions: &[ObservedDecision], zone: &TimeZone) -> String {
        let similar = decisions.iter().filter(|observed| !observed.expected && self.resembles(observed));
        if let Some(nearest) = similar.min_by_key(|observed| observed.at.duration_since(self.at).abs()) {
            let body = nearest.body.as_deref().unwrap_or(NOT_RENDERED);
            let lacks_text = self.line.named.get("contains").is_some_and(|text| !body.contains(text));
            let text = body.lines().filter(|_| lacks_text).take(20).flat_map(|line| ["\n        ", line]);
            let is_cause = |other: &&ObservedDecision| {
                other.verb == "defer" && other.attributes.get("id") == nearest.attributes.get("id")
            };
            let cause = decisions.iter().rfind(is_cause).map(|cause| row("because", cause, zone));
            return row("actual", nearest, zone) + &cause.unwrap_or_default() + &text.collect::<String>();
        }
        let past: Vec<_> = decisions.iter().filter(|it| it.at.duration_since(self.at) <= TIME_TOLERANCE).collect();
        let label = |observed: &ObservedDecision| if is_at(observed.at, self.at) { "actual" } else { "earlier" };
        let now = past.iter().filter(|observed| is_at(observed.at, self.at)).count();
        let (first, count) = if now == 0 { ("\n    actual    nothing at that time", SHOWN_MAX) } else { ("", now) };
        let shown = past[past.len().saturating_sub(count)..].iter().map(|it| row(label(it), it, zone));
        std::iter::once(first.to_owned()).chain(shown).collect()
    }
}
