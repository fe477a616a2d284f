//! Imports contacts. The browser sends the files with each check and with the import, so no node stores them.
//!
//! The response is streamed: comments with the progress, and then the page.

mod view;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{self, IntoResponse, Response};
use baton_files::contacts::{
    ContactImport, ContactImportReport, ContactSettings, ContactStatus, ImportLimits, RowOutcome, SkippedRows,
    SourceRow,
};
use baton_files::{ColumnMapping, DayOrder, FileOptions, ImportOpenError, InputFile};
use baton_model::printable::one_line;
use baton_wire::pb::v1 as pb;
use futures::channel::mpsc::{self, Sender};
use futures::{StreamExt as _, stream};
use maud::{Html, html};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use super::ConsolePage;
use crate::api::with_timeout;
use crate::editor::defaults::{self, SMS};
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;
use crate::upload::UploadForm;
use crate::visitor::{ConsoleVisitor, HttpCaller};

pub(super) const METHOD: &str = "/baton.v1.ContactService/Import";

const BYTES_MAX: u64 = 32 << 20;
const TOO_LARGE: &str = "The files are larger than 32 MiB. Put them into a ZIP archive, or use the command line.";
const LIMITS: ImportLimits = ImportLimits { rows: 1_000_000, bytes: 256 << 20 };

/// Each import holds its files in memory, so further ones wait.
static IMPORT_PERMITS: Semaphore = Semaphore::const_new(2);

const BATCH_TIME_MAX: Duration = Duration::from_secs(30);
const PROGRESS_EVERY_ROWS: u64 = 500;

/// The rows that the page lists for each outcome.
const EXAMPLES_MAX: usize = 50;

/// The download is a part of the page, and leaves out the rows beyond this size.
const DOWNLOAD_BYTES_MAX: usize = 4 << 20;

/// What a check or an import has found.
#[derive(Default)]
struct ImportResults {
    report: ContactImportReport,
    examples: BTreeMap<RowOutcome, Vec<String>>,
    /// Skipped rows as CSV, and their number.
    download: Vec<u8>,
    downloadable: u64,
}

pub(super) fn show(visitor: &ConsoleVisitor) -> ConsolePage {
    view::page(visitor, &PageUrl::new("import"), &html! {})
}

pub(crate) async fn submit(
    caller: &HttpCaller,
    visitor: &ConsoleVisitor,
    body: Body,
) -> Result<Response, ConsoleError> {
    if !visitor.may_call(METHOD) {
        return Err(ConsoleError::new(StatusCode::FORBIDDEN, view::NOT_ALLOWED));
    }
    let permit = IMPORT_PERMITS.acquire().await;
    let upload = UploadForm::read(caller, visitor, body, BYTES_MAX, TOO_LARGE).await?;
    let (progress, comments) = mpsc::channel(1);
    let visitor = visitor.clone();
    let page = tokio::task::spawn_blocking(move || {
        let content =
            Handle::current().block_on(process(&visitor, &upload, progress)).unwrap_or_else(|problem| problem.alert());
        drop(permit);
        frame::page(
            StatusCode::OK,
            &visitor,
            &PageUrl::new("import"),
            &view::page(&visitor, &upload.form, &content),
            &[],
        )
        .into_body()
    });
    let page =
        stream::once(page).flat_map(|body| body.unwrap_or_default().into_data_stream()).map(Result::unwrap_or_default);
    let chunks = stream::iter(["\n".to_owned()]).chain(comments).map(Into::into).chain(page);
    Ok(([("x-accel-buffering", "no")], response::Html(Body::from_stream(chunks.map(Ok::<_, Infallible>))))
        .into_response())
}

async fn process(
    visitor: &ConsoleVisitor,
    UploadForm { form, files }: &UploadForm,
    progress: Sender<String>,
) -> Result<Html, ConsoleError> {
    let mut files: Vec<_> = files.iter().map(|(name, bytes)| InputFile::in_memory(name, bytes.clone())).collect();
    for (file, time) in files.iter_mut().zip(form.get("saved").split(',')) {
        file.saved_at = time.parse().ok();
    }
    // The choices in the form apply only to the files that they were made for.
    let fingerprint =
        [&InputFile::import_name(&files).map_err(ImportOpenError::from)?, form.get("encoding"), form.get("sheet")]
            .concat();
    let blank = PageUrl::new("import");
    let choices = if form.get("fingerprint") == fingerprint { form } else { &blank };
    let api = &visitor.api;
    let topics = api.documents("Topic").await?.into_iter().map(|topic| topic.id).collect();
    let settings = ContactSettings { topics, ..settings(form, choices).map_err(ImportOpenError::Refused)? };
    let mut import = ContactImport::open(&files, &settings, LIMITS)?;
    let names = async || {
        api.insights().list_event_names(pb::ListEventNamesRequest::default()).await.map(tonic::Response::into_inner)
    };
    import.keep_text_traits(names, async |request| Ok(api.customers().search(request).await?.into_inner())).await?;
    let mut choices = choices.clone();
    if choices.get("do") == "add-sms-list" {
        defaults::publish_sms_list(visitor).await?;
        choices = choices.with("topic", SMS);
    }
    let documents = visitor.api.documents("").await?;
    let choices = &with_purpose_of_topic(choices, &documents);
    let dry_run = choices.get("do") != "import";
    let side = if let Some(column) = import.undecided_column() {
        view::prompt(&format!("Say what the column “{column}” means, or leave it out."))
    } else if !import.has_addresses() {
        view::prompt("Choose the column that has the email addresses or the phone numbers.")
    } else if !import.unknown_values().is_empty() {
        view::prompt("Say what each status means.")
    } else if choices.get("permission").is_empty() {
        view::prompt("Choose a permission to see what will change.")
    } else {
        match run(visitor, &import, choices, dry_run, progress).await {
            Ok(results) if !dry_run => return Ok(view::results(&import, &results, false)),
            Ok(results) => view::results(&import, &results, true),
            Err(problem) if dry_run => problem.alert(),
            Err(problem) => problem.with_progress("The import has stopped, and it is safe to repeat it").alert(),
        }
    };
    Ok(view::choices(&import, choices, &fingerprint, &documents, &side))
}

/// Keeps the topic and the purpose of the list for SMS together, because consent to one channel does not cover another.
fn with_purpose_of_topic(choices: PageUrl, documents: &[pb::Definition]) -> PageUrl {
    let has_sms_purpose = documents.iter().any(|document| document.kind == "Purpose" && document.id == SMS);
    match (choices.get("topic"), choices.get("purpose")) {
        (SMS, _) if has_sms_purpose => choices.with("purpose", SMS),
        (topic, SMS) if !topic.is_empty() => choices.with("purpose", ""),
        _ => choices,
    }
}

fn settings(form: &PageUrl, choices: &PageUrl) -> Result<ContactSettings, String> {
    let mut settings = ContactSettings {
        status: choices.get("permission").parse::<ContactStatus>().ok(),
        day_order: match form.get("dates") {
            "dmy" => Some(DayOrder::DayFirst),
            "mdy" => Some(DayOrder::MonthFirst),
            _ => None,
        },
        file: FileOptions::parse(form.get("timezone"), form.get("encoding"), form.get("sheet"))
            .map_err(|error| error.to_string())?,
        ..ContactSettings::default()
    };
    for (name, choice) in choices.fields() {
        let Some((kind, encoded)) = name.split_once('.').filter(|_| !choice.is_empty()) else { continue };
        let subject = form_urlencoded::parse(encoded.as_bytes()).next().unwrap_or_default().0;
        if kind == "value" {
            settings
                .meanings
                .push((subject.into_owned(), choice.parse::<ContactStatus>().map_err(|error| error.to_string())?));
        } else {
            let (field, reading) = choice.split_at(choice.find(':').unwrap_or(choice.len()));
            settings.columns.push(
                ColumnMapping::for_item(&format!("{field}={subject}{reading}")).map_err(|error| error.to_string())?,
            );
        }
    }
    Ok(settings)
}

async fn run(
    visitor: &ConsoleVisitor,
    import: &ContactImport,
    choices: &PageUrl,
    dry_run: bool,
    mut progress: Sender<String>,
) -> Result<ImportResults, ConsoleError> {
    let chosen = |name| Vec::from_iter(Some(choices.get_owned(name)).filter(|id| !id.is_empty()));
    let request = pb::ImportContactsRequest {
        purposes: chosen("purpose"),
        topics: chosen("topic"),
        source: choices.get_owned("source"),
        dry_run,
        by: visitor.name.clone(),
        ..Default::default()
    };
    let browser = progress.clone();
    let send = async |request| {
        // An import continues if its tab is closed.
        if dry_run && browser.is_closed() {
            return Err(ConsoleError::new(StatusCode::GONE, "the check was cancelled"));
        }
        Ok(visitor.api.contacts().import(with_timeout(BATCH_TIME_MAX, request)).await?.into_inner())
    };
    let mut results = ImportResults::default();
    let mut skipped = SkippedRows::new(import, Vec::new()).map_err(ImportOpenError::from)?;
    let mut done = 0_u64;
    let observe = |row: &SourceRow, outcome, problem: &str| {
        done += 1;
        if done.is_multiple_of(PROGRESS_EVERY_ROWS) {
            progress.try_send(format!("<!--{done}/{}-->", import.rows)).ok();
        }
        let examples = results.examples.entry(outcome).or_default();
        if examples.len() < EXAMPLES_MAX {
            let file = &import.files[row.file];
            let address = file.address_column().map_or_default(|column| row.cells.text(column));
            examples.push(one_line(
                &format!(
                    "{}, line {}: {}",
                    file.name,
                    row.cells.line,
                    if problem.is_empty() { &address } else { problem }
                ),
                400,
            ));
        }
        if outcome == RowOutcome::Skipped
            && skipped.output().len() < DOWNLOAD_BYTES_MAX
            && skipped.write(row, problem).is_ok()
        {
            results.downloadable += 1;
        }
    };
    let report = import.run(&request, send, observe).await?;
    Ok(ImportResults { report, download: skipped.output().clone(), ..results })
}

impl From<ImportOpenError> for ConsoleError {
    fn from(error: ImportOpenError) -> Self {
        Self::new(StatusCode::BAD_REQUEST, &error.to_string())
    }
}
