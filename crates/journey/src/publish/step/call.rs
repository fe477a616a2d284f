//! Validates and compiles the `call` step of a journey.

use baton_model::text_id::StepId;

use crate::document::step::call::{CallDocument, FIELDS_MAX, MethodDocument};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::step::StepTarget;
use crate::step::call::{CALL_CHANNEL, CallStep, UrlPart};
use crate::text::path::DocumentPath;

/// The headers that Baton sets itself.
const RESERVED_HEADERS: [&str; 4] = ["host", "content-length", "content-type", "idempotency-key"];

/// Compiles the step. `next` is the step that follows.
pub(crate) fn compile(
    document: &CallDocument,
    next: StepTarget,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<CallStep> {
    let CallDocument { method, url, params, headers, body, timeout, output, on_2xx, on_4xx, on_timeout } = document;
    check_positive(Some(*timeout), &path.field("timeout"), cx);
    for (field, len) in [("params", params.len()), ("headers", headers.len()), ("body", body.len())] {
        cx.check_at_most(&path.field(field), len, "fields", FIELDS_MAX);
    }
    if let Some(output) = output {
        cx.check_word(&path.field("output"), output);
    }
    for name in headers.keys().filter(|name| RESERVED_HEADERS.contains(&name.to_ascii_lowercase().as_str())) {
        cx.error(&path.field("headers").field(name), format!("the header `{name}` is set by Baton: remove it"));
    }
    if *method == MethodDocument::Get && !body.is_empty() {
        cx.error(
            &path.field("body"),
            "a GET request cannot have a body: pass the values in `url`, or set `method: POST`",
        );
    }
    let url = split_url(url, document, &path.field("url"), cx);
    let mut target = |id: &Option<StepId>, field| cx.target_or(id.as_ref(), next, &path.field(field));
    let on_success = target(on_2xx, "on_2xx");
    let on_refusal = target(on_4xx, "on_4xx");
    let on_timeout = target(on_timeout, "on_timeout");
    Some(CallStep {
        method: method.name(),
        url: url?,
        params: cx.bindings(params, &path.field("params"))?,
        headers: headers.clone(),
        body: cx.bindings(body, &path.field("body"))?,
        timeout: *timeout,
        output: output.clone(),
        on_success,
        on_refusal,
        on_timeout,
        channels: vec![CALL_CHANNEL.parse().expect("the built-in id is valid")],
        template: CALL_CHANNEL.parse().expect("the built-in id is valid"),
    })
}

/// Whether the host of a URL is a literal, so that customer data cannot decide which server is called.
pub(crate) fn has_fixed_host(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let host = rest.and_then(|rest| rest.split(['/', '?', '#']).next());
    host.is_some_and(|host| !host.is_empty() && !host.contains(['{', '@']))
}

/// Splits a URL into literal text and placeholders.
fn split_url(
    url: &str,
    document: &CallDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<Vec<UrlPart>> {
    if !has_fixed_host(url) {
        cx.error(
            path,
            format!(
                "invalid URL `{url}`: expected an HTTP or HTTPS URL with a fixed host, such as \
                 `https://api.example.com/score/{{id}}`"
            ),
        );
        return None;
    }
    let mut parts = Vec::new();
    let mut left = url;
    while let Some((text, rest)) = left.split_once('{') {
        let Some((name, rest)) = rest.split_once('}') else {
            cx.error(path, "unclosed `{` in the URL: write a placeholder as `{name}`, and define `name` in `params`");
            return None;
        };
        if !document.params.contains_key(name) {
            cx.error(path, format!("the placeholder `{{{name}}}` has no value: add `params: {{{name}: ...}}`"));
        }
        parts.extend([UrlPart::Text(text.to_owned()), UrlPart::Param(name.to_owned())]);
        left = rest;
    }
    parts.push(UrlPart::Text(left.to_owned()));
    Some(parts)
}
