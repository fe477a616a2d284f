//! Runs a scenario from its first line to its last.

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

use super::delivery::ProviderBehaviour;
use super::line::ScenarioLine;
use super::load::Scenario;
use super::shard::{ScenarioShard, sends_of};
use super::{event, expectation, support, times, vocabulary};

/// The start of a scenario without a `start` line: a Monday, at midnight in its zone.
const DEFAULT_START: &str = "2024-01-08";

/// How long a rule may look back: as long as any cluster can keep events.
const HISTORY_RETENTION: &str = "3660d";

/// The failure of a scenario at one of its lines.
#[derive(Debug, thiserror::Error)]
#[error("{}:{line}: {text}\n    {message}", path.display())]
pub struct ScenarioError {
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
pub fn play(scenario: &Scenario) -> Result<(), ScenarioError> {
    let runner = ScenarioRunner::new(scenario).map_err(|error| failure(scenario, None, &error))?;
    let runner = play_lines(ScenarioRunner { checks_names: true, ..runner })?;
    let checked = expectation::check_complete(&runner.shard.observed, &runner.zone).and_then(|()| {
        ensure!(
            scenario.lines.iter().any(|line| line.verb == "expect"),
            "this test checks nothing: add an `expect` line"
        );
        Ok(())
    });
    checked.map_err(|error| failure(scenario, scenario.lines.last(), &error))
}

/// Plays a scenario without requiring its sends to be expected. Returns the time and channel of each accepted message.
pub fn sends(scenario: &Scenario) -> Result<Vec<(Timestamp, String)>, ScenarioError> {
    let runner = play_all(scenario)?;
    runner
        .shard
        .check_replay()
        .and_then(|()| runner.shard.check_stats())
        .map_err(|message| failure(scenario, scenario.lines.last(), &anyhow!(message)))?;
    let sends = runner.shard.observed.iter().filter(|observed| observed.is_send());
    Ok(sends.map(|send| (send.at, send.words[0][0].clone())).collect())
}

/// Plays a scenario, and returns all decisions as the lines that would expect them.
pub fn decisions(scenario: &Scenario) -> Result<Vec<String>, ScenarioError> {
    play_all(scenario).map(|runner| runner.decisions())
}

/// Like [`decisions`], but evaluates every rule on every input, even if its facts have not changed.
pub fn decisions_evaluating_all_rules(scenario: &Scenario) -> Result<Vec<String>, ScenarioError> {
    let mut runner = ScenarioRunner::new(scenario).map_err(|error| failure(scenario, None, &error))?;
    runner.shard.settings.evaluates_all_rules = true;
    play_lines(runner).map(|runner| runner.decisions())
}

/// Plays every line.
fn play_all(scenario: &Scenario) -> Result<ScenarioRunner<'_>, ScenarioError> {
    play_lines(ScenarioRunner::new(scenario).map_err(|error| failure(scenario, None, &error))?)
}

fn play_lines(mut runner: ScenarioRunner<'_>) -> Result<ScenarioRunner<'_>, ScenarioError> {
    let scenario = runner.scenario;
    for line in &scenario.lines {
        runner.play(line).map_err(|error| failure(scenario, Some(line), &error))?;
    }
    Ok(runner)
}

fn failure(scenario: &Scenario, line: Option<&ScenarioLine>, error: &anyhow::Error) -> ScenarioError {
    ScenarioError {
        path: scenario.path.clone(),
        line: line.map_or(1, |line| line.number),
        text: line.map_or_default(|line| line.text.clone()),
        message: format!("{error:#}"),
    }
}

/// The state of a running scenario.
struct ScenarioRunner<'s> {
    scenario: &'s Scenario,
    zone: TimeZone,
    shard: ScenarioShard,
    documents: Vec<Document>,
    /// The time of the line before.
    at: Timestamp,
    /// Whether the script has begun. The initial documents and the start time can then no longer change.
    begun: bool,
    has_own_documents: bool,
    /// Whether names are checked. A generated scenario may name documents that do not exist.
    checks_names: bool,
}

impl<'s> ScenarioRunner<'s> {
    fn new(scenario: &'s Scenario) -> Result<Self> {
        let at = times::parse(DEFAULT_START, Timestamp::MIN, &TimeZone::UTC)?;
        let mut runner = Self {
            scenario,
            zone: TimeZone::UTC,
            shard: ScenarioShard::new(CustomerId::new("ana")?, at),
            documents: Vec::new(),
            at,
            begun: false,
            has_own_documents: false,
            checks_names: false,
        };
        if let Some(project) = &scenario.project {
            runner.documents.clone_from(&project.documents);
            runner.shard.render = Some(project.render);
        }
        if let Some(source) = &scenario.documents {
            runner.overlay_documents(source)?;
        }
        Ok(runner)
    }

    fn decisions(&self) -> Vec<String> {
        self.shard.observed.iter().map(|observed| observed.show(&self.zone)).collect()
    }

    fn play(&mut self, line: &ScenarioLine) -> Result<()> {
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
            self.at = times::parse(time, self.at, &self.zone)?;
        }
        if self.at < before {
            bail!("this time is before that of the previous line: write the lines in order");
        }
        if self.checks_names {
            vocabulary::check(line, self.shard.library.current())?;
        }
        self.execute(line)
    }

    fn execute(&mut self, line: &ScenarioLine) -> Result<()> {
        if line.verb == "if-sent" || line.verb == "if-waits" {
            return self.execute_if(line);
        }
        if line.verb == "expect" {
            let from = self.at;
            if let Some(within) = line.named.get("within") {
                self.at = times::parse(&format!("+{within}"), from, &self.zone)?.max(from);
            }
            return expectation::check(line, from, self.at, &mut self.shard, &self.zone);
        }
        if line.verb == "down" {
            self.shard.now = self.shard.now.max(self.at);
            return Ok(());
        }
        self.advance(self.at)?;
        let command = match line.verb.as_str() {
            "event" => {
                let mut event = event::parse(line, EventKind::Track, self.at, &self.zone)?;
                baton_customer::correct_spelling(&mut event, &self.shard.library.current().taxonomy);
                self.shard.library.current().taxonomy.aliases.apply(&mut event);
                CustomerCommand::Ingest(Box::new(event))
            }
            "identify" => {
                CustomerCommand::Ingest(Box::new(event::parse(line, EventKind::Identify, self.at, &self.zone)?))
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
        let response = self.shard.command(command).map_err(|fault| anyhow!(fault))?;
        support::check_refusal(line, &response)
    }

    /// Executes the rest of an `if-sent` or `if-waits` line, if its step has sent a message or waits for an approval.
    fn execute_if(&mut self, line: &ScenarioLine) -> Result<()> {
        let (Some(verb), Some(step)) = (line.words.first(), line.words.last()) else {
            bail!("write `if-sent report opened email`, or `if-waits approve check`: a line about a step");
        };
        self.advance(self.at)?;
        let awaits_approval = |one: &Enrolment| {
            let waits = matches!(one.position.waiting, WaitState::Approval { .. }) && one.paused_departure.is_none();
            waits && one.position.step.as_str() == step
        };
        let is_so = match line.verb.as_str() {
            "if-sent" => sends_of(&self.shard.customer, step).first().is_some_and(|send| was_attempted(&send.state)),
            _ => self.shard.customer.sections().enrolments.live.values().any(awaits_approval),
        };
        if !is_so {
            return Ok(());
        }
        let line = ScenarioLine { verb: verb.clone(), words: line.words[1..].to_vec(), ..line.clone() };
        self.execute(&line)
    }

    /// Advances the clock. Each message that is sent meanwhile needs an `expect` line for its instant, or a later line
    /// fails.
    fn advance(&mut self, to: Timestamp) -> Result<()> {
        self.shard.advance(to).map_err(|fault| anyhow!(fault))
    }

    fn pause(&self, line: &ScenarioLine) -> Result<CustomerCommand> {
        let until = line.named.get("until").map(|until| times::parse(until, self.at, &self.zone)).transpose()?;
        let by = Owner::new("operator")?;
        Ok(CustomerCommand::Pause(SendingPause { by, reason: line.phrase(), since: self.at, until }))
    }

    /// Turns a kill switch on, or all of them off. Returns the command with which a real shard would notify the
    /// customer.
    fn kill_switch(&mut self, line: &ScenarioLine) -> Result<CustomerCommand> {
        let (what, words) = line.words.split_first().context("write `kill-switch everything`, or `off`")?;
        let until = line.named.get("until").map(|until| times::parse(until, self.at, &self.zone)).transpose()?;
        let hold = SendingPause { by: Owner::new("operator")?, reason: words.join(" "), since: self.at, until };
        self.shard.used_kill_switch = true;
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

    fn report(&self, line: &ScenarioLine) -> Result<CustomerCommand> {
        let [status, step] = line.words.as_slice() else {
            bail!("write `report opened email`: a status and a step");
        };
        let reader: serde::de::value::StrDeserializer<'_, serde::de::value::Error> =
            status.as_str().into_deserializer();
        let status =
            MessageStatus::deserialize(reader).with_context(|| format!("unknown message status `{status}`"))?;
        let sends = sends_of(&self.shard.customer, step);
        let send = sends.first().with_context(|| format!("step `{step}` sent nothing"))?.id;
        Ok(CustomerCommand::Report {
            send,
            status,
            at: self.at,
            detail: String::new(),
            attempted: false,
            provider: String::new(),
            spares_profile: false,
            by_machine: None,
        })
    }

    fn operator(&self, line: &ScenarioLine) -> Result<CustomerCommand> {
        let [what, step] = line.words.as_slice() else {
            bail!("write `operator retry email` or `operator drop email`: what, and a step");
        };
        let sends = sends_of(&self.shard.customer, step);
        let send = sends.first().with_context(|| format!("step `{step}` sent nothing"))?.id;
        ensure!(what == "retry" || what == "drop", "unknown action `{what}`: expected retry or drop");
        Ok(CustomerCommand::Redeliver { send, retry: what == "retry", by: Owner::new("operator")? })
    }

    fn approve(&self, line: &ScenarioLine) -> Result<CustomerCommand> {
        let (step, reason) = line.words.split_first().context("write `approve check`: a step, and why")?;
        let mut live = self.shard.customer.sections().enrolments.live.values();
        let awaits_approval = |one: &&Enrolment| {
            matches!(one.position.waiting, WaitState::Approval { .. }) && one.paused_departure.is_none()
        };
        let waits = live.find(|enrolment| awaits_approval(enrolment) && enrolment.position.step.as_str() == step);
        let enrolment = waits.with_context(|| format!("no approval is waiting at step `{step}`"))?.id;
        let approved = line.verb == "approve";
        let reason = reason.join(" ");
        let confidence = thousandths(line.named.get("confidence").map_or(Ok(1.0), |confidence| confidence.parse())?);
        let choice = line.named.get("choice").map(|value| ModelChoice { value: value.clone(), confidence });
        Ok(CustomerCommand::Approve { enrolment, approved, by: Owner::new("operator")?, reason, choice })
    }

    fn provider(&mut self, line: &ScenarioLine) -> Result<()> {
        let [channel, behaviour] = line.words.as_slice() else {
            bail!("write `provider email fails`: a channel and what its provider does");
        };
        let behaviour = ProviderBehaviour::from_name(behaviour)
            .with_context(|| format!("unknown behaviour `{behaviour}`: try accepts, refuses or fails"))?;
        self.shard.delivery.set_behaviour(channel, behaviour);
        self.shard.deliver().map_err(|fault| anyhow!(fault))
    }

    fn set_zone(&mut self, line: &ScenarioLine) -> Result<()> {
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

    fn set_start(&mut self, line: &ScenarioLine) -> Result<()> {
        // `start 2024-01-08` is parsed like any other line, so the time is in its words.
        self.at = times::parse(&line.phrase(), Timestamp::MIN, &self.zone)?;
        self.shard.now = self.at;
        Ok(())
    }

    fn set_customer(&mut self, line: &ScenarioLine) -> Result<()> {
        self.shard.customer = baton_customer::Customer::new(CustomerId::new(&line.phrase())?);
        Ok(())
    }

    fn read_documents(&mut self, line: &ScenarioLine) -> Result<()> {
        ensure!(!line.words.is_empty(), "expected the path of a file after `{}`", line.verb);
        for name in &line.words {
            let path = self.scenario.path.with_file_name(name);
            let text = match &self.scenario.project {
                Some(project) => (project.read)(&path)?,
                None => baton_text::read_file(&path).with_context(|| path.display().to_string())?,
            };
            self.overlay_documents(&SourceText::new(&path.display().to_string(), &text))?;
        }
        Ok(())
    }

    fn overlay_documents(&mut self, source: &SourceText) -> Result<()> {
        let documents = baton_journey::parse(source).map_err(|errors| combine_errors(&errors))?;
        self.has_own_documents = true;
        self.documents = overlay(std::mem::take(&mut self.documents), documents);
        Ok(())
    }

    fn publish(&mut self) -> Result<()> {
        let version = DefinitionsVersion(self.shard.library.current().version.0 + 1);
        let mut definitions = baton_journey::publish(&self.documents, version, HISTORY_RETENTION.parse()?)
            .map_err(|errors| combine_errors(&errors))?;
        if let Some(project) = self.scenario.project.as_ref().filter(|_| self.has_own_documents) {
            (project.check)(&self.documents).map_err(|errors| combine_errors(&errors))?;
        }
        let before = self.shard.library.current();
        baton_journey::publish::check_migrations(&self.documents, &definitions, before)
            .map_err(|errors| combine_errors(&errors))?;
        definitions.assume_published(before, self.shard.now);
        self.shard.library.insert(Arc::new(definitions));
        Ok(())
    }

    fn publish_again(&mut self, line: &ScenarioLine) -> Result<()> {
        self.read_documents(line)?;
        self.publish()?;
        self.shard.command(CustomerCommand::Adopt).map(drop).map_err(|fault| anyhow!(fault))
    }
}

fn combine_errors(errors: &[impl std::fmt::Display]) -> anyhow::Error {
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    anyhow!("{}", lines.join("\n    "))
}
