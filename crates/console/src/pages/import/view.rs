//! The page of an import.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use baton_files::ColumnSummary;
use baton_files::contacts::{ContactField, ContactImport, ContactStatus, RowOutcome};
use baton_model::profile::ALL_TOPICS;
use baton_model::tags::TAGS_TRAIT;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{BYTES_MAX, ImportResults, METHOD, TOO_LARGE};
use crate::api::display_name;
use crate::components::forms::{document_select, input_name};
use crate::components::text::{count_with_noun, number, prose};
use crate::editor::defaults::SMS;
use crate::page_url::PageUrl;
use crate::pages::{ConsolePage, NavSection};
use crate::visitor::ConsoleVisitor;

pub(super) const NOT_ALLOWED: &str = "You need the author or operator role to import contacts.";

const ENCODINGS: [(&str, &str); 5] = [
    ("", "Unicode"),
    ("windows-1252", "Western European (windows-1252)"),
    ("windows-1250", "Central European (windows-1250)"),
    ("windows-1251", "Cyrillic (windows-1251)"),
    ("shift_jis", "Japanese (Shift JIS)"),
];
const DATES: [(&str, &str); 3] = [("", "Detect"), ("dmy", "Day first"), ("mdy", "Month first")];
const TYPES: [(&str, &str); 7] = [
    ("number", "a number"),
    ("number-point", "a number with a decimal point"),
    ("number-comma", "a number with a decimal comma"),
    ("date", "a date"),
    ("date-dmy", "a date, day first"),
    ("date-mdy", "a date, month first"),
    ("bool", "yes or no"),
];
const PERMISSIONS: [(ContactStatus, &str, &str); 3] = [
    (
        ContactStatus::Subscribed,
        "The subscribers agreed to marketing",
        "Records their consent, with its date and source.",
    ),
    (
        ContactStatus::NotSubscribed,
        "Only add or update their details",
        "Subscribes no one. Opt-outs are still recorded.",
    ),
    (ContactStatus::Unsubscribed, "All of them have unsubscribed", "For a file that has only opt-outs."),
];

pub(super) fn page(visitor: &ConsoleVisitor, form: &PageUrl, content: &Html) -> ConsolePage {
    let body = html! {
        form #import method="post" action=(PageUrl::new("import")) enctype="multipart/form-data" {
            input type="hidden" name="token" value=(visitor.csrf_token());
            section.sheet.fields {
                label.drop {
                    "Contact files: CSV, Excel, JSON or ZIP"
                    input type="file" name="file" multiple required data-bytes-max=(BYTES_MAX) data-too-large=(TOO_LARGE);
                }
                noscript { p.hint { "Choose the files again for each step, because Baton does not store them." } }
                details.more {
                    summary { "Encoding, dates and sheet" }
                    div.row {
                        label { "Encoding" select name="encoding" { (options(form.get("encoding"), ENCODINGS)) } }
                        label { "Ambiguous dates" select name="dates" { (options(form.get("dates"), DATES)) } }
                        label { "Time zone" input name="timezone" value=(form.get("timezone")) placeholder="UTC"; }
                        label { "Sheet" input name="sheet" value=(form.get("sheet")); }
                    }
                }
                p { button name="do" value="check" { "Check" } }
            }
            progress hidden aria-label="Rows done" {}
            div #checked { (content) }
        }
    };
    let body = if visitor.may_call(METHOD) {
        body
    } else {
        html! { p.soft { (NOT_ALLOWED) } }
    };
    ConsolePage::new(NavSection::Customers, "Import", body)
        .subtitle("From another product’s export, or a spreadsheet. Include those who have unsubscribed.")
}

pub(super) fn choices(
    import: &ContactImport,
    form: &PageUrl,
    fingerprint: &str,
    documents: &[pb::Definition],
    side: &Html,
) -> Html {
    let statuses = [("", "Choose…")].into_iter().chain(ContactStatus::ALL.map(|status| (status.name(), status.name())));
    html! {
        input type="hidden" name="fingerprint" value=(fingerprint);
        div.with-side {
            div.numbered {
                section.sheet.fields {
                    h2 { "Columns" }
                    @for file in &import.files {
                        p.soft { bdi { (file.name) } @if let Some((vendor, _)) = file.vendor() { " · exported by " (vendor) } }
                    }
                    @for column in import.columns() {
                        div.row.mapping {
                            b { bdi { (column.name) } }
                            bdi.excerpt { (column.shown_examples()) }
                            (field(&column, form, documents))
                        }
                        (question(&column))
                    }
                    div.row { @for (value, status) in &import.values {
                        label {
                            span { "“" bdi { (value) } "” means" }
                            select name=(input_name("value", value)) aria-invalid=(status.is_none()) {
                                (options(status.map_or("", ContactStatus::name), statuses.clone()))
                            }
                        }
                    } }
                }
                (permission(import, form, documents))
            }
            aside aria-label="Result" aria-live="polite" { (side) }
        }
    }
}

pub(super) fn prompt(text: &str) -> Html {
    html! { section.sheet.fields { h2 { "Nothing has been imported yet" } p { (text) } } }
}

pub(super) fn results(import: &ContactImport, results: &ImportResults, is_dry_run: bool) -> Html {
    let ImportResults { report, examples, download, downloadable } = results;
    html! {
        section.sheet.fields {
            h2 { (if is_dry_run { "After the import" } else { "The import is complete" }) }
            @if report.rows(RowOutcome::Subscribed) > 0 {
                p { b.large { (number(report.rows(RowOutcome::Subscribed))) } " " span.soft { (if is_dry_run { "will be subscribed" } else { "subscribed" }) } }
            } @else {
                p.soft { "This import subscribes no one." }
            }
            div {
                p.count { span { "Rows" } b.num { (number(import.rows)) } }
                @for (outcome, _, label) in RowOutcome::ALL { @if let Some(rows) = examples.get(&outcome) {
                    details {
                        summary.count { span { (label) } span.num { (number(report.rows(outcome))) } }
                        ul.hint {
                            @for row in rows { li { (prose(row)) } }
                            @if let more @ 1.. = report.rows(outcome) - rows.len() as u64 { li { "and " (number(more)) " more" } }
                        }
                    }
                } }
            }
            div.acts {
                @if is_dry_run {
                    button.primary name="do" value="import" {
                        "Import " (count_with_noun(report.created + report.updated + report.unchanged, "customer"))
                    }
                } @else {
                    a.button.primary href="/console" { "Continue" }
                }
                @if *downloadable > 0 {
                    a.button download="skipped.csv" href={ "data:text/csv;base64," (BASE64_STANDARD.encode(download)) } {
                        "Download " (count_with_noun(*downloadable, "skipped row"))
                    }
                }
            }
        }
        section.sheet.fields {
            h2 { (if is_dry_run { "What changes" } else { "What has changed" }) }
            p {
                (count_with_noun(report.created, "new customer")) ", " (number(report.updated)) " updated and "
                (number(report.unchanged)) " unchanged."
            }
            p { "No journey starts, every opt-out stays, and empty cells erase nothing." }
            @if report.lifts_kept > 0 {
                p.finding.wait {
                    "Lifted in Baton, and not recorded again: " (count_with_noun(report.lifts_kept, "opt-out")) "."
                }
            }
            @if report.tags_removed > 0 {
                p.finding.wait { "Replacing removes " (count_with_noun(report.tags_removed, "tag")) " from known customers." }
            }
            @if !is_dry_run {
                @for column in import.columns() { (question(&column)) }
                p.hint { "An operator can undo its consent and opt-outs by its name, " code { bdi { (import.name) } } "." }
            }
            @for note in import.notes() { p.finding.wait { (note) } }
        }
    }
}

fn permission(import: &ContactImport, form: &PageUrl, documents: &[pb::Definition]) -> Html {
    let is_about_sms = import.has(&ContactField::SmsStatus) || !import.has(&ContactField::Email);
    let has_sms_list = documents.iter().any(|document| document.kind == "Topic" && document.id == SMS);
    let select = |name, kind| document_select(name, documents, kind, form.get(name));
    html! {
        section.sheet.fields {
            h2 { "Permission" }
            div.cards role="radiogroup" aria-label="Permission" { @for (status, label, description) in PERMISSIONS {
                label {
                    input type="radio" name="permission" value=(status.name()) checked[form.get("permission") == status.name()];
                    b { (label) } span.hint { (description) }
                }
            } }
            div.row {
                label { "Subscribe them to" (select("topic", "Topic")) }
                label { "They consented to" (select("purpose", "Purpose")) }
                label { "Where did they agree?" input name="source" value=(form.get("source")) maxlength="200"; }
            }
            @if documents.iter().all(|document| document.kind != "Purpose") {
                p.note.wait { "There is no list yet. " a href=(PageUrl::new("start")) target="_blank" { "New list…" } " Then check again." }
            }
            @if is_about_sms && import.has_addresses() {
                p.hint { "Consent to SMS is separate. If the file has both, import it once for each list." }
                @if !has_sms_list { p { button name="do" value="add-sms-list" { "Create a list for SMS" } } }
            }
        }
    }
}

fn question(column: &ColumnSummary) -> Html {
    html! { @if let Some(question) = column.question {
        p.finding.wait { "The column “" bdi { (column.name) } "” " (question.explanation()) "." }
    } }
}

fn field(column: &ColumnSummary, form: &PageUrl, documents: &[pb::Definition]) -> Html {
    let name = input_name("column", &column.name);
    let mut suggested = column.field.clone();
    let own = ContactField::trait_for(&column.name);
    let mut all: Vec<_> =
        ContactField::NAMED.iter().map(|(_, name, label)| ((*name).to_owned(), (*label).to_owned())).collect();
    let topics =
        documents.iter().filter(|document| document.kind == "Topic").map(|it| ContactField::Topic(it.id.clone()));
    let traits = ["first_name", "last_name", "phone", "timezone", "language"].map(ContactField::trait_for);
    for field in topics.chain(traits).chain(column.field.clone().try_into().ok()).chain([own.clone()]) {
        let label = match &field {
            ContactField::Topic(id) if id == ALL_TOPICS => "Unsubscribed, if no".to_owned(),
            ContactField::Topic(id) => format!("Answer about the topic “{}”", display_name(documents, "Topic", id)),
            ContactField::Trait(name) if name == TAGS_TRAIT => "Tags, in place of the customer’s".to_owned(),
            ContactField::Trait(name) => format!("Trait “{name}”"),
            _ => continue,
        };
        if all.iter().all(|(known, _)| *known != field.to_string()) {
            all.push((field.to_string(), label));
        }
    }
    if let ContactField::Trait(name) = &own {
        all.extend(TYPES.map(|(reading, label)| (format!("{own}:{reading}"), format!("Trait “{name}”, as {label}"))));
    }
    // The form sends every choice back, so an open question and an inferred type need one that decides nothing.
    if column.question.is_some() || column.inferred_type.is_some() {
        let name = std::mem::take(&mut suggested).replacen("traits.", "", 1);
        let label = match column.inferred_type {
            Some("bool") => format!("Trait “{name}”, detected as yes or no"),
            Some(kind) => format!("Trait “{name}”, detected as a {kind}"),
            None => "Choose…".to_owned(),
        };
        all.insert(0, (String::new(), label));
    }
    let chosen = Some(form.get(&name)).filter(|chosen| !chosen.is_empty()).unwrap_or(&suggested);
    let all = all.iter().map(|(value, label)| (value.as_str(), label.as_str()));
    html! { select name=(name) aria-label={ "Import " (column.name) " as" } { (options(chosen, all)) } }
}

fn options<'a>(chosen: &str, all: impl IntoIterator<Item = (&'a str, &'a str)>) -> Html {
    html! { @for (value, label) in all { option value=(value) selected[value == chosen] { (label) } } }
}
