//! Checks and compiles `Sync` documents.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::span::CalendarSpan;
use baton_model::sync::ExternalList;
use baton_model::text_id::{PurposeId, SegmentId, SyncId};
use baton_rules::{Formula, ReferenceTarget, RuleNames};

use super::reporter;
use crate::digest::DocumentDigest;
use crate::document::sync::SyncDocument;
use crate::document::{Document, DocumentBody, DocumentKind, WORD_BYTES_MAX};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::sync::{EVERY, ListSync, REPEAT_AFTER};
use crate::text::path::DocumentPath;

/// Each sync reads every changed profile and computes all fields, so more are refused.
const SYNCS_MAX: usize = 50;
const FIELDS_MAX: usize = 50;

pub(super) fn compile(
    documents: &[Document],
    names: &RuleNames<'_>,
    syncs: &mut BTreeMap<SyncId, Arc<ListSync>>,
    errors: &mut DocumentErrors,
) {
    for document in documents {
        let DocumentBody::Sync(body) = &document.body else { continue };
        let mut reporter = reporter(document, errors);
        let root = DocumentPath::root();
        check_names(body, names, &mut reporter);
        let sync = ListSync {
            id: body.id.clone(),
            digest: DocumentDigest::from_documents(std::slice::from_ref(document)),
            segment: body.segment.clone(),
            target: target(body, &mut reporter),
            every: duration("every", body.every, &mut reporter).unwrap_or(EVERY),
            repeat_after: duration("repeat_after", body.repeat_after, &mut reporter).unwrap_or(REPEAT_AFTER),
            purpose: body.purpose.clone(),
            has_brake: body.brake.unwrap_or(true),
            fields: fields(body, &mut reporter),
        };
        if let Some(other) = syncs.values().find(|other| other.target.overlaps(&sync.target)) {
            let message = format!(
                "sync `{}` has the same list, and each would remove the other's members: use another `list`",
                other.id
            );
            reporter.add(&root.field("list"), message);
        }
        if syncs.len() == SYNCS_MAX {
            reporter.add(&root, format!("at most {SYNCS_MAX} syncs can be published, so delete some"));
        }
        syncs.insert(body.id.clone(), Arc::new(sync));
    }
}

fn check_names(body: &SyncDocument, names: &RuleNames<'_>, reporter: &mut DocumentReporter<'_>) {
    let root = DocumentPath::root();
    let purposes = &names.taxonomy.purposes;
    if !body.id.as_str().bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
        reporter.add(&root.field("id"), "the id appears in metrics: use only letters, digits, `-` and `_`");
    }

    reporter.check_document_reference(
        &root.field("segment"),
        DocumentKind::Segment,
        body.segment.as_str(),
        names.segments.iter().map(SegmentId::as_str),
    );

    if let Some(purpose) = &body.purpose {
        reporter.check_document_reference(
            &root.field("purpose"),
            DocumentKind::Purpose,
            purpose.as_str(),
            purposes.keys().map(PurposeId::as_str),
        );
    }
    if body.purpose.is_some() == body.ignore_consent {
        reporter
            .add(&root, "expected either the `purpose` that members must have consented to, or `ignore_consent: true`");
    }
}

fn target(body: &SyncDocument, reporter: &mut DocumentReporter<'_>) -> ExternalList {
    let only = body.fields.keys().next().filter(|_| body.fields.len() == 1);
    let key = body.key.as_ref().or(only).map_or("email", String::as_str);
    if !body.fields.contains_key(key) {
        let message = format!("`fields` has no `{key}`: add it, or set `key` to the field that identifies a member");
        reporter.add(&DocumentPath::root().field("fields"), message);
    }
    let list = body.list.as_deref().unwrap_or(body.id.as_str());
    let [provider, list, key] = [("to", body.to.as_str()), ("list", list), ("key", key)].map(|(field, text)| {
        if !(1..=WORD_BYTES_MAX).contains(&text.len()) || text.contains(char::is_control) {
            reporter
                .add(&DocumentPath::root().field(field), format!("expected one line of 1 to {WORD_BYTES_MAX} bytes"));
        }
        text.to_owned()
    });
    ExternalList { provider, list, key }
}

fn fields(body: &SyncDocument, reporter: &mut DocumentReporter<'_>) -> Vec<(String, Formula)> {
    let path = DocumentPath::root().field("fields");
    let mut compiled = Vec::new();
    if body.fields.len() > FIELDS_MAX {
        reporter.add(&path, format!("expected at most {FIELDS_MAX} fields"));
    }
    for (name, source) in &body.fields {
        let paths = source.split(|letter: char| !letter.is_alphanumeric() && !"_.'\"".contains(letter));
        for read in paths.clone().filter_map(|path| path.strip_prefix("customer.traits.")?.split('.').next()) {
            reporter.add_reference(&path.field(name), ReferenceTarget::Trait(read.to_owned()));
        }
        let mut read = paths.filter_map(|path| path.strip_prefix("customer.")?.split('.').next());
        if let Some(other) = read.find(|field| !["id", "traits"].contains(field)) {
            reporter.add(
                &path.field(name),
                format!("a sync cannot read `customer.{other}`: expected `customer.id` or `customer.traits.NAME`"),
            );
        }
        match Formula::compile(source, &["customer"]) {
            Ok(formula) => compiled.push((name.clone(), formula)),
            Err(errors) => errors.into_iter().for_each(|error| reporter.add(&path.field(name), error.message)),
        }
    }
    compiled
}

fn duration(field: &str, written: Option<CalendarSpan>, reporter: &mut DocumentReporter<'_>) -> Option<Duration> {
    let seconds = Some(written?.nominal_seconds()).filter(|seconds| (1.0..=86_400.0).contains(seconds));
    if seconds.is_none() {
        reporter.add(&DocumentPath::root().field(field), "expected a duration from `1s` to `1d`");
    }
    seconds.map(Duration::from_secs_f64)
}
