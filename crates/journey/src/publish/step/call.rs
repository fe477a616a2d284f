//! `call`.

use baton_model::text_id::StepId;

use crate::document::step::call::{CallDocument, FIELDS_MAX, MethodDocument};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::step::Target;
use crate::step::call::{CALL, Call, UrlPart};
use crate::text::path::Path;

/// Headers that are Baton's own.
const RESERVED: [&str; 4] = ["host", "content-length", "content-type", "idempotency-key"];

/// A call without a fault. `next` is the step that follows.
pub(crate) fn compile(document: &CallDocument, next: Target, path: &Path, cx: &mut CompileContext<'_>) -> Option<Call> {
    let CallDocument { method, url, params, headers, body, timeout, output, on_2xx, on_4xx, on_timeout } = document;
    check_positive(Some(*timeout), &path.field("timeout"), cx);
    for (field, len) in [("params", params.len()), ("headers", headers.len()), ("body", body.len())] {
        cx.check_at_most(&path.field(field), len, "fields", FIELDS_MAX);
    }
    if let Some(output) = output {
        cx.check_word(&path.field("output"), output);
    }
    for name in headers.keys().filter(|name| RESERVED.contains(&name.to_ascii_lowercase().as_str())) {
        cx.fault(&path.field("headers").field(name), format!("the header `{name}` is set by Baton: remove it"));
    }
    if *method == MethodDocument::Get && !body.is_empty() {
        cx.fault(
            &path.field("body"),
            "a GET request cannot have a body: pass the values in `url`, or set `method: POST`",
        );
    }
    let url = split_url(url, document, &path.field("url"), cx);
    let mut target = |id: &Option<StepId>, field| cx.target_or(id.as_ref(), next, &path.field(field));
    let on_success = target(on_2xx, "on_2xx");
    let on_refusal = target(on_4xx, "on_4xx");
    let on_timeout = target(on_timeout, "on_timeout");
    Some(Call {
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
        channels: vec![CALL.parse().expect("it is an id")],
        template: CALL.parse().expect("it is an id"),
    })
}

/// Whether the host of a URL is written out, so that nothing a customer says decides who is called.
pub(crate) fn names_host(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let host = rest.and_then(|rest| rest.split(['/', '?', '#']).next());
    host.is_some_and(|host| !host.is_empty() && !host.contains(['{', '@']))
}

/// The URL in pieces.
fn split_url(url: &str, document: &CallDocument, path: &Path, cx: &mut CompileContext<'_>) -> Option<Vec<UrlPart>> {
    if !names_host(url) {
        cx.fault(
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
            cx.fault(path, "unclosed `{` in the URL: write a placeholder as `{name}`, and define `name` in `params`");
            return None;
        };
        if !document.params.contains_key(name) {
            cx.fault(path, format!("the placeholder `{{{name}}}` has no value: add `params: {{{name}: ...}}`"));
        }
        parts.extend([UrlPart::Text(text.to_owned()), UrlPart::Param(name.to_owned())]);
        left = rest;
    }
    parts.push(UrlPart::Text(left.to_owned()));
    Some(parts)
}
