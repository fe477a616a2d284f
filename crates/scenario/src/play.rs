//! A scenario, played from its first line to its last.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail, ensure};
use baton_customer::{CustomerCommand, Enrolment, ModelChoice, WaitState, was_attempted};
use baton_journey::document::{Document, overlay};
use baton_journey::step::recommend::thousandths;
use baton_journey::text::SourceText;
use baton_model::event::EventKind;
use baton_model::ids::DefinitionsVersion;
use baton_model::profile::SendingPause;
use baton_model::send::MessageStatus;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, Owner};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Deserialize;
use serde::de::IntoDeserializer;

use super::delivery::Mood;
use super::line::Line;
use super::load::Scenario;
use super::shard::{Shard, sends_of};
use super::{event, expectation, moment, support, vocabulary};

/// When a scenario begins that does not say: a Monday, at midnight in its zone.
const START: &str = "2024-01-08";

/// How long a rule may look back: as long as any cluster can keep events.
const HISTORY: &str = "3660d";

/// A scenario that did not go as written.
#[derive(Debug, thiserror::Error)]
#[error("{}:{line}: {text}\n    {message}", path.display())]
pub struct Failure {
    /// The file.
    pub path: PathBuf,
    /// The line, from 1.
    pub line: usize,
    /// The line as written.
    pub text: String,
    /// What was expected and what happened.
    pub message: String,
}

/// Plays a scenario.
pub fn play(scenario: &Scenario) -> Result<(), Failure> {
    let stage = Stage::new(scenario).map_err(|error| failure(scenario, None, &error))?;
    let stage = play_lines(Stage { checks_names: true, ..stage })?;
    let checked = expectation::check_complete(&stage.shard.happenings, &stage.zone).and_then(|()| {
        ensure!(
            scenario.lines.iter().any(|line| line.verb == "expect"),
            "this test checks nothing: add an `expect` line"
        );
        Ok(())
    });
    checked.map_err(|error| failure(scenario, scenario.lines.last(), &error))
}

/// Plays a scenario in which nobody has to expect what is sent; gives the messages that were taken, with their channels.
pub fn sends(scenario: &Scenario) -> Result<Vec<(Timestamp, String)>, Failure> {
    let stage = play_all(scenario)?;
    stage
        .shard
        .check_replay()
        .and_then(|()| stage.shard.check_figures())
        .map_err(|message| failure(scenario, scenario.lines.last(), &anyhow!(message)))?;
    let sends = stage.shard.happenings.iter().filter(|happening| happening.is_send());
    Ok(sends.map(|send| (send.at, send.words[0][0].clone())).collect())
}

/// Plays a scenario and gives everything that was decided, as the lines that would expect it.
pub fn decisions(scenario: &Scenario) -> Result<Vec<String>, Failure> {
    play_all(scenario).map(|stage| stage.decisions())
}

/// The same, where every input has every rule evaluated, whatever changed.
pub fn decisions_asking_everybody(scenario: &Scenario) -> Result<Vec<String>, Failure> {
    let mut stage = Stage::new(scenario).map_err(|error| failure(scenario, None, &error))?;
    stage.shard.settings.evaluates_all_rules = true;
    play_lines(stage).map(|stage| stage.decisions())
}

/// Plays every line.
fn play_all(scenario: &Scenario) -> Result<Stage<'_>, Failure> {
    play_lines(Stage::new(scenario).map_err(|error| failure(scenario, None, &error))?)
}

fn play_lines(mut stage: Stage<'_>) -> Result<Stage<'_>, Failure> {
    let scenario = stage.scenario;
    for line in &scenario.lines {
        stage.play(line).map_err(|error| failure(scenario, Some(line), &error))?;
    }
    Ok(stage)
}

fn failure(scenario: &Scenario, line: Option<&Line>, error: &anyhow::Error) -> Failure {
    Failure {
        path: scenario.path.clone(),
        line: line.map_or(1, |line| line.number),
        text: line.map(|line| line.text.clone()).unwrap_or_default(),
        message: format!("{error:#}"),
    }
}

/// Where a scenario is played.
struct Stage<'s> {
    scenario: &'s Scenario,
    zone: TimeZone,
    shard: Shard,
    documents: Vec<Document>,
    /// The time of the line before.
    at: Timestamp,
    /// Something has happened: the documents and the start can no longer change.
    begun: bool,
    has_own_documents: bool,
    /// A generated scenario may name documents that do not exist.
    checks_names: bool,
}

impl<'s> Stage<'s> {
    fn new(scenario: &'s Scenario) -> Result<Self> {
        let at = moment::read(START, Timestamp::MIN, &TimeZone::UTC)?;
        let mut stage = Self {
            scenario,
            zone: TimeZone::UTC,
            shard: Shard::new(CustomerId::new("ana")?, at),
            documents: Vec::new(),
            at,
            begun: false,
            has_own_documents: false,
            checks_names: false,
        };
        if let Some(project) = &scenario.project {
            stage.documents = project.documents.clone();
            stage.shard.render = Some(project.render);
        }
        if let Some(source) = &scenario.documents {
            stage.lay(source)?;
        }
        Ok(stage)
    }

    fn decisions(&self) -> Vec<String> {
        self.shard.happenings.iter().map(|happening| happening.show(&self.zone)).collect()
    }

    fn play(&mut self, line: &Line) -> Result<()> {
        if let Some(error) = &line.error {
            bail!("{error}");
        }
        match (line.verb.as_str(), self.begun) {
            ("documents" | "journey", false) => return self.read_documents(line),
            ("zone", false) => return self.set_zone(line),
            ("start", false) => return self.set_start(line),
            ("customer", false) => return self.set_customer(line),
            (_, false) => {
                self.publish()?;
                self.begun = true;
            }
            ("documents" | "zone" | "start" | "customer", true) => bail!("move `{}` to the top of the test", line.verb),
            (_, true) => {}
        }
        let before = self.at;
        if let Some(time) = &line.time {
            self.at = moment::read(time, self.at, &self.zone)?;
        }
        if self.at < before {
            bail!("this time is before that of the previous line: write the lines in order");
        }
        if self.checks_names {
            vocabulary::check(line, self.shard.library.current())?;
        }
        self.act(line)
    }

    fn act(&mut self, line: &Line) -> Result<()> {
        if line.verb == "if-sent" || line.verb == "if-waits" {
            return self.act_if(line);
        }
        if line.verb == "expect" {
            let from = self.at;
            if let Some(within) = line.named.get("within") {
                self.at = moment::read(&format!("+{within}"), from, &self.zone)?.max(from);
            }
            return expectation::check(line, from, self.at, &mut self.shard, &self.zone);
        }
        if line.verb == "down" {
            self.shard.now = self.shard.now.max(self.at);
            return Ok(());
        }
        self.advance(self.at)?;
        let command = match line.verb.as_str() {
            "event" => CustomerCommand::Ingest(Box::new(event::read(line, EventKind::Track, self.at, &self.zone)?)),
            "identify" => {
                CustomerCommand::Ingest(Box::new(event::read(line, EventKind::Identify, self.at, &self.zone)?))
            }
            "pause" => self.pause(line)?,
            "resume" => CustomerCommand::Resume { by: Owner::new("operator")?, reason: line.phrase() },
            "report" => self.report(line)?,
            "operator" => self.operator(line)?,
            "resend" => support::resend(&self.shard, line)?,
            "retry" => support::retry(&self.shard, line)?,
            "end" => support::end(line)?,
            "approve" | "reject" => self.approve(line)?,
            "provider" => return self.provider(line),
            "publish" => return self.publish_again(line),
            "kill-switch" => self.kill_switch(line)?,
            other => bail!(
                "unknown action `{other}`: expected event, identify, expect, report, provider, approve, reject, pause, \
                 resume, end, resend, retry, operator, kill-switch, down or publish"
            ),
        };
        let answer = self.shard.command(command).map_err(|fault| anyhow!(fault))?;
        support::check(line, &answer)
    }

    /// Does what follows if its step has sent something, or waits for somebody.
    fn act_if(&mut self, line: &Line) -> Result<()> {
        let (Some(verb), Some(step)) = (line.words.first(), line.words.last()) else {
            bail!("write `if-sent report opened email`, or `if-waits approve check`: a line about a step");
        };
        self.advance(self.at)?;
        let asks = |one: &Enrolment| {
            let waits = matches!(one.position.waiting, WaitState::Approval { .. }) && one.paused_departure.is_none();
            waits && one.position.step.as_str() == step
        };
        let is_so = match line.verb.as_str() {
            "if-sent" => sends_of(&self.shard.customer, step).first().is_some_and(|send| was_attempted(&send.state)),
            _ => self.shard.customer.sections().enrolments.live.values().any(asks),
        };
        if !is_so {
            return Ok(());
        }
        let line = Line { verb: verb.clone(), words: line.words[1..].to_vec(), ..line.clone() };
        self.act(&line)
    }

    /// Moves the clock. Whatever is sent on the way has to be expected by the line of that instant, or a later one fails.
    fn advance(&mut self, to: Timestamp) -> Result<()> {
        self.shard.advance(to).map_err(|fault| anyhow!(fault))
    }

    fn pause(&self, line: &Line) -> Result<CustomerCommand> {
        let until = line.named.get("until").map(|until| moment::read(until, self.at, &self.zone)).transpose()?;
        let by = Owner::new("operator")?;
        Ok(CustomerCommand::Pause(SendingPause { by, reason: line.phrase(), since: self.at, until }))
    }

    /// Turns a kill switch on, or all of them off. Whoever is held hears of it as the shard would tell them.
    fn kill_switch(&mut self, line: &Line) -> Result<CustomerCommand> {
        let (what, words) = line.words.split_first().context("write `kill-switch everything`, or `off`")?;
        let until = line.named.get("until").map(|until| moment::read(until, self.at, &self.zone)).transpose()?;
        let hold = SendingPause { by: Owner::new("operator")?, reason: words.join(" "), since: self.at, until };
        self.shard.was_held = true;
        let settings = &mut self.shard.settings;
        match (what.as_str(), words) {
            ("everything", _) => settings.cluster_pause = Some(hold),
            ("journey", [id, ..]) => drop(settings.journey_pauses.insert(JourneyId::new(id)?, hold)),
            ("channel", [id, ..]) => drop(settings.channel_pauses.insert(ChannelId::new(id)?, hold)),
            ("off", _) => {
                settings.cluster_pause = None;
                settings.journey_pauses.clear();
                settings.channel_pauses.clear();
            }
            (other, _) => {
                bail!("unknown kill switch `{other}`: expected `everything`, `journey ID`, `channel ID` or `off`")
            }
        }
        Ok(CustomerCommand::Unhold)
    }

    fn report(&self, line: &Line) -> Result<CustomerCommand> {
        let [status, step] = line.words.as_slice() else {
            bail!("write `report opened email`: a status and a step");
        };
        let reader: serde::de::value::StrDeserializer<'_, serde::de::value::Error> =
            status.as_str().into_deserializer();
        let status =
            MessageStatus::deserialize(reader).with_context(|| format!("unknown message status `{status}`"))?;
        let sends = sends_of(&self.shard.customer, step);
        let send = sends.first().with_context(|| format!("step `{step}` sent nothing"))?.id;
        Ok(CustomerCommand::Report { send, status, at: self.at, detail: String::new(), attempted: false })
    }

    fn operator(&self, line: &Line) -> Result<CustomerCommand> {
        let [what, step] = line.words.as_slice() else {
            bail!("write `operator retry email` or `operator drop email`: what, and a step");
        };
        let sends = sends_of(&self.shard.customer, step);
        let send = sends.first().with_context(|| format!("step `{step}` sent nothing"))?.id;
        ensure!(what == "retry" || what == "drop", "unknown action `{what}`: expected retry or drop");
        Ok(CustomerCommand::Redeliver { send, retry: what == "retry", by: Owner::new("operator")? })
    }

    fn approve(&self, line: &Line) -> Result<CustomerCommand> {
        let (step, reason) = line.words.split_first().context("write `approve check`: a step, and why")?;
        let mut live = self.shard.customer.sections().enrolments.live.values();
        let asks = |one: &&Enrolment| {
            matches!(one.position.waiting, WaitState::Approval { .. }) && one.paused_departure.is_none()
        };
        let waits = live.find(|enrolment| asks(enrolment) && enrolment.position.step.as_str() == step);
        let enrolment = waits.with_context(|| format!("no approval is waiting at step `{step}`"))?.id;
        let approved = line.verb == "approve";
        let reason = reason.join(" ");
        let confidence = thousandths(line.named.get("confidence").map_or(Ok(1.0), |confidence| confidence.parse())?);
        let choice = line.named.get("choice").map(|value| ModelChoice { value: value.clone(), confidence });
        Ok(CustomerCommand::Approve { enrolment, approved, by: Owner::new("operator")?, reason, choice })
    }

    fn provider(&mut self, line: &Line) -> Result<()> {
        let [channel, mood] = line.words.as_slice() else {
            bail!("write `provider email fails`: a channel and what its provider does");
        };
        let mood =
            Mood::named(mood).with_context(|| format!("unknown behaviour `{mood}`: try accepts, refuses or fails"))?;
        self.shard.delivery.set(channel, mood);
        self.shard.deliver().map_err(|fault| anyhow!(fault))
    }

    fn set_zone(&mut self, line: &Line) -> Result<()> {
        let name = line.phrase();
        let start = self.zone.to_datetime(self.at);
        self.zone = baton_model::time::zone(&name)
            .with_context(|| format!("unknown time zone `{name}`: expected one such as Europe/Berlin"))?;
        self.shard.settings.fallback_zone = self.zone.clone();
        self.shard.settings.fallback_zone_name = name;
        self.at = self.zone.to_timestamp(start)?;
        self.shard.now = self.at;
        Ok(())
    }

    fn set_start(&mut self, line: &Line) -> Result<()> {
        // A time in front belongs to `start` as well: `start 2024-01-08` is cut like any other line.
        self.at = moment::read(&line.phrase(), Timestamp::MIN, &self.zone)?;
        self.shard.now = self.at;
        Ok(())
    }

    fn set_customer(&mut self, line: &Line) -> Result<()> {
        self.shard.customer = baton_customer::Customer::new(CustomerId::new(&line.phrase())?);
        Ok(())
    }

    fn read_documents(&mut self, line: &Line) -> Result<()> {
        ensure!(!line.words.is_empty(), "expected the path of a file after `{}`", line.verb);
        for name in &line.words {
            let path = self.scenario.path.with_file_name(name);
            let text = match &self.scenario.project {
                Some(project) => (project.read)(&path).map_err(anyhow::Error::msg)?,
                None => std::fs::read_to_string(&path).with_context(|| path.display().to_string())?,
            };
            self.lay(&SourceText::new(&path.display().to_string(), &text))?;
        }
        Ok(())
    }

    fn lay(&mut self, source: &SourceText) -> Result<()> {
        let documents = baton_journey::parse(source).map_err(|errors| listed(&errors))?;
        self.has_own_documents = true;
        self.documents = overlay(std::mem::take(&mut self.documents), documents);
        Ok(())
    }

    fn publish(&mut self) -> Result<()> {
        let version = DefinitionsVersion(self.shard.library.current().version.0 + 1);
        let mut definitions =
            baton_journey::publish(&self.documents, version, HISTORY.parse()?).map_err(|errors| listed(&errors))?;
        if let Some(project) = self.scenario.project.as_ref().filter(|_| self.has_own_documents) {
            (project.check)(&self.documents).map_err(|errors| listed(&errors))?;
        }
        let before = self.shard.library.current();
        baton_journey::publish::check_migrations(&self.documents, &definitions, before)
            .map_err(|errors| listed(&errors))?;
        definitions.assume_published(before, self.shard.now);
        self.shard.library.insert(Arc::new(definitions));
        Ok(())
    }

    fn publish_again(&mut self, line: &Line) -> Result<()> {
        self.read_documents(line)?;
        self.publish()?;
        self.shard.command(CustomerCommand::Adopt).map(drop).map_err(|fault| anyhow!(fault))
    }
}

fn listed(errors: &[impl std::fmt::Display]) -> anyhow::Error {
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    anyhow!("{}", lines.join("\n    "))
}
