//! An `expect` line, compared with what happened.

use anyhow::{Result, anyhow, bail, ensure};
use baton_model::time::saturating_add;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::happening::Happening;
use super::line::Line;
use super::moment;
use super::shard::Shard;

/// An `expect` covers the whole second that begins at its time. A timer fires one millisecond after its deadline, and that adds up over a
/// chain of steps.
pub(crate) const MOMENT: SignedDuration = SignedDuration::from_millis(999);

/// How far a failed expectation looks ahead, to report that its decision comes later.
const LOOK_AHEAD: SignedDuration = SignedDuration::from_hours(24 * 90);

/// The most decisions that a failure lists.
const SHOWN_MAX: usize = 8;

const NOT_RENDERED: &str = "a test cannot read the text of a message with catalog items or recommendations";

/// What is looked for.
struct Wanted<'l> {
    verb: &'l str,
    words: &'l [String],
    line: &'l Line,
    /// The instant of the line.
    at: Timestamp,
}

/// Checks an `expect` line against what happens from `at` to `end`.
pub(crate) fn check(line: &Line, at: Timestamp, end: Timestamp, shard: &mut Shard, zone: &TimeZone) -> Result<()> {
    let period = at..=saturating_add(end, MOMENT);
    shard.fire_timers(*period.end()).map_err(|fault| anyhow!(fault))?;
    if let Some(until) = line.named.get("until") {
        moment::read(until, at, zone)?;
    }
    let mut now = shard.happenings.iter_mut().filter(|happening| period.contains(&happening.at));
    let unwanted = match line.words.as_slice() {
        [] => bail!("write what is expected, such as `expect send email welcome`, or `expect nothing`"),
        [word] if word == "nothing" => now.find(|happening| !happening.expected),
        [word, verb, words @ ..] if word == "no" => {
            let wanted = Wanted { verb, words, line, at };
            let similar: Vec<_> = now.filter(|happening| wanted.resembles(happening)).collect();
            let reads_text = line.named.contains_key("contains") || line.named.contains_key("subject");
            ensure!(!reads_text || similar.iter().all(|happening| happening.body.is_some()), NOT_RENDERED);
            similar.into_iter().find(|happening| wanted.is(happening, zone))
        }
        [verb, words @ ..] => {
            let wanted = Wanted { verb, words, line, at };
            let Some(found) = now.find(|happening| !happening.expected && wanted.is(happening, zone)) else {
                // The scenario ends here, so a fault in its future does not matter.
                let _ = shard.advance(saturating_add(at, LOOK_AHEAD));
                bail!("{}{}", expected(line, at, zone), wanted.actual(&shard.happenings, zone));
            };
            found.expected = true;
            None
        }
    };
    unwanted.map_or(Ok(()), |found| bail!("{}{}", expected(line, at, zone), row("actual", found, zone)))
}

/// Fails if something happened that a line must expect.
pub(crate) fn check_complete(happenings: &[Happening], zone: &TimeZone) -> Result<()> {
    let overlooked = happenings.iter().filter(|happening| happening.must_be_expected() && !happening.expected);
    let rows: String = overlooked.take(SHOWN_MAX).map(|happening| row("actual", happening, zone)).collect();
    ensure!(rows.is_empty(), "expected  no other message or error up to this line{rows}");
    Ok(())
}

fn expected(line: &Line, at: Timestamp, zone: &TimeZone) -> String {
    let (_, wanted) = line.text.split_once("expect").unwrap_or_default();
    format!("expected  {}  {}", moment::show(at, zone), wanted.trim())
}

fn row(label: &str, happening: &Happening, zone: &TimeZone) -> String {
    format!("\n    {label:8}  {}", happening.summary(zone))
}

/// Whether something happened at the instant of a line, or followed from the deadlines of that instant.
fn is_at(happened: Timestamp, at: Timestamp) -> bool {
    (SignedDuration::ZERO..=MOMENT).contains(&happened.duration_since(at))
}

impl Wanted<'_> {
    fn is(&self, happening: &Happening, zone: &TimeZone) -> bool {
        self.resembles(happening) && self.line.named.iter().all(|(name, value)| self.has(happening, name, value, zone))
    }

    /// Whether it matches apart from its attributes.
    fn resembles(&self, happening: &Happening) -> bool {
        happening.verb == self.verb
            && self.words.len() <= happening.words.len()
            && self.words.iter().zip(&happening.words).all(|(word, said)| said.contains(word))
    }

    fn has(&self, happening: &Happening, name: &str, value: &str, zone: &TimeZone) -> bool {
        match name {
            "until" => happening.next.is_some_and(|next| moment::is_named(value, next, self.at, zone)),
            "within" => true,
            "contains" => happening.body.as_ref().is_some_and(|body| body.contains(value)),
            _ => happening.named.get(name).is_some_and(|got| got == value),
        }
    }

    /// The most similar decision, or else the latest ones.
    fn actual(&self, happenings: &[Happening], zone: &TimeZone) -> String {
        let similar = happenings.iter().filter(|happening| !happening.expected && self.resembles(happening));
        if let Some(nearest) = similar.min_by_key(|happening| happening.at.duration_since(self.at).abs()) {
            let body = nearest.body.as_deref().unwrap_or(NOT_RENDERED);
            let lacks_text = self.line.named.get("contains").is_some_and(|text| !body.contains(text));
            let text = body.lines().filter(|_| lacks_text).take(20).flat_map(|line| ["\n        ", line]);
            let is_cause =
                |other: &&Happening| other.verb == "defer" && other.named.get("id") == nearest.named.get("id");
            let cause = happenings.iter().rfind(is_cause).map(|cause| row("because", cause, zone));
            return row("actual", nearest, zone) + &cause.unwrap_or_default() + &text.collect::<String>();
        }
        let past: Vec<_> = happenings.iter().filter(|it| it.at.duration_since(self.at) <= MOMENT).collect();
        let label = |happening: &Happening| if is_at(happening.at, self.at) { "actual" } else { "earlier" };
        let now = past.iter().filter(|happening| is_at(happening.at, self.at)).count();
        let (first, count) = if now == 0 { ("\n    actual    nothing at that time", SHOWN_MAX) } else { ("", now) };
        let shown = past[past.len().saturating_sub(count)..].iter().map(|it| row(label(it), it, zone));
        std::iter::once(first.to_owned()).chain(shown).collect()
    }
}
