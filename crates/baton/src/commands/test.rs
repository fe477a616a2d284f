//! `baton test`

mod junit;

use std::path::{Path, PathBuf};

use baton_control::definitions::{check_offline, check_set, template_source};
use baton_ctl::display::document_error;
use baton_ctl::documents::{DocumentSources, read_file};
use baton_ctl::{CliError, CliExit, CommandOutput};
use baton_customer::DeliveryPermit;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::template::Template;
use baton_model::plural::counted;
use baton_model::text_id::CustomerId;
use baton_ports::channel::{RenderRequest, RenderedMessage};
use baton_ports::errors::DocumentDiagnostic;
use baton_ports::public_paths::for_form;
use baton_scenario::{Scenario, ScenarioMessage, ScenarioProject, play};
use baton_templates::TemplateSet;
use serde_json::json;

use super::init::DIRECTORY;

const TEST_SUFFIX: &str = ".test.txt";

/// Replaces `public.url` in links.
const PUBLIC_URL: &str = "https://baton.example";

#[derive(Debug, clap::Args)]
pub(crate) struct TestArgs {
    /// Directories or files with documents and tests; if you name test files, only those run
    #[arg(value_name = "PATH", default_value = DIRECTORY)]
    paths: Vec<PathBuf>,
    #[arg(long, value_name = "FILE", help = "File to write a JUnit XML report to")]
    junit: Option<PathBuf>,
}

#[derive(serde::Serialize)]
struct TestOutcome {
    file: String,
    failure: Option<String>,
}

impl TestArgs {
    pub(crate) fn run(self) -> Result<CommandOutput, CliError> {
        let outcomes = run_all(self.paths);
        if let Some(path) = &self.junit {
            // The report of an earlier run must not stay if no test could start.
            let broken = |error: &CliError| {
                junit::report(&[TestOutcome { file: "documents".to_owned(), failure: Some(error.to_string()) }])
            };
            super::init::write(path, &outcomes.as_deref().map_or_else(broken, junit::report))?;
        }
        let outcomes = outcomes?;
        let failed = outcomes.iter().filter(|outcome| outcome.failure.is_some()).count();
        let passed = outcomes.len() - failed;
        let lines = outcomes.iter().map(|TestOutcome { file, failure }| match failure {
            Some(failure) => format!("FAILED  {failure}\n"),
            None => format!("ok      {file}\n"),
        });
        let text = format!("{}\n{} passed, {failed} failed", lines.collect::<String>(), counted(passed, "test"));
        let exit = if failed == 0 { CliExit::Success } else { CliExit::Violations };
        Ok(CommandOutput {
            exit,
            ..CommandOutput::new(json!({"passed": passed, "failed": failed, "tests": outcomes}), text)
        })
    }
}

fn run_all(paths: Vec<PathBuf>) -> Result<Vec<TestOutcome>, CliError> {
    let advice = "pass the directory of your documents and tests, or create an example with `baton init`";
    if let Some(missing) = paths.iter().find(|path| !path.exists()) {
        return Err(CliError::usage(format!("{} does not exist", missing.display()), advice));
    }
    let is_test = |path: &PathBuf| path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("txt"));
    let (tests, mut paths): (Vec<_>, Vec<_>) = paths.into_iter().partition(is_test);
    if paths.is_empty() {
        let unknown = "cannot tell which documents these tests are for";
        paths.push(
            project_of(&tests).ok_or_else(|| CliError::usage(unknown, "also pass the directory of the documents"))?,
        );
    }
    let (documents, _) =
        check_offline(&DocumentSources { files: paths.clone() }.read()?).map_err(|faults| CliError {
            details: lines(faults),
            ..CliError::new(CliExit::Refused, "no test has run, because the documents have errors", "")
        })?;
    paths.retain(|path| path.is_dir());
    let tests = DocumentSources { files: if tests.is_empty() { paths } else { tests } }.read_with(&[TEST_SUFFIX])?;
    if tests.is_empty() {
        return Err(CliError::usage(
            format!("no tests found: expected files whose names end in `{TEST_SUFFIX}`"),
            advice,
        ));
    }
    let outcomes = tests.into_iter().map(|test| {
        let mut scenario = Scenario::parse(Path::new(&test.name), &test.text);
        scenario.project = Some(ScenarioProject {
            documents: documents.clone(),
            check: |all| check_set(all).map(drop).map_err(lines),
            read: |path| read_file(path).map(|file| file.text).map_err(|failure| anyhow::Error::msg(failure.message)),
            render: |customer, mut permitted, library| {
                permitted.reveal();
                permitted.render(library, |permitted| render_template(customer, permitted, library))
            },
        });
        TestOutcome { failure: play(&scenario).err().map(|failure| failure.to_string()), file: test.name }
    });
    Ok(outcomes.collect())
}

/// The directory `journeys` that contains all these tests.
fn project_of(tests: &[PathBuf]) -> Option<PathBuf> {
    let of =
        |test: &PathBuf| Some(test.canonicalize().ok()?.ancestors().find(|path| path.ends_with(DIRECTORY))?.to_owned());
    of(tests.first()?).filter(|first| tests.iter().all(|test| of(test).as_ref() == Some(first)))
}

fn lines(faults: Vec<DocumentDiagnostic>) -> Vec<String> {
    faults.into_iter().map(|fault| document_error(&super::validate::to_pb(fault))).collect()
}

/// Renders a message as a node would, but with links that lead nowhere.
fn render_template(
    customer: &CustomerId,
    permitted: DeliveryPermit,
    library: &DefinitionsLibrary,
) -> Result<ScenarioMessage, String> {
    let documents = library.version(permitted.template_version).unwrap_or(library.current());
    let templates = TemplateSet::for_template(&permitted.template, &|id| template_source(documents, id));
    let kind = library.current().taxonomy.channels.get(&permitted.channel).map(|channel| channel.kind);
    let unsubscribe = permitted.topic.as_ref().map(|_| format!("{PUBLIC_URL}/unsubscribe/test"));
    let has_items = documents.templates.get(&permitted.template).is_some_and(Template::has_items);
    let request = baton_actors::render_request(customer, kind, permitted, library, |form| {
        Some(format!("{PUBLIC_URL}{}test", for_form(form)))
    });
    let request = RenderRequest { unsubscribe, ..request };
    if has_items {
        // Uploaded items are not available, so only the values that cannot come from them must be there.
        let preview = templates.preview(&request).map_err(|error| error.to_string())?;
        let is_required = |name: &str| matches!(name.split(['.', '[']).next(), Some("customer" | "event" | "context"));
        if let Some(hole) = preview.problems.iter().find(|hole| is_required(&hole.variable)) {
            return Err(format!(
                "{} of template `{}`: `{}` {}",
                hole.part, request.template, hole.variable, hole.reason
            ));
        }
        let body = preview.text.into_iter().chain(preview.html).collect::<Vec<_>>().join("\n");
        return Ok(ScenarioMessage { subject: preview.subject.unwrap_or_default(), body });
    }
    Ok(match templates.render(&request).map_err(|error| error.to_string())? {
        RenderedMessage::Email(email) => ScenarioMessage {
            subject: email.subject,
            body: email.text.into_iter().chain(email.html.map(|html| html.to_string())).collect::<Vec<_>>().join("\n"),
        },
        RenderedMessage::Note(note) => ScenarioMessage { subject: note.title.unwrap_or_default(), body: note.body },
        RenderedMessage::Request(_) | RenderedMessage::List(_) | RenderedMessage::Feed(_) => ScenarioMessage::default(),
    })
}
