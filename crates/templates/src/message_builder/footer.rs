//! Adds the unsubscribe link to a body of a marketing email that does not show it. It looks at the rendered body,
//! because a condition in the template can hide the link from some recipients.

use baton_ports::channel::{EmailHtml, HtmlPiece, MessageFormat, RenderRequest};

use crate::html::finish as escaped;
use crate::tracking::{add_tracking, append_to_body};

pub(super) fn in_text(request: &RenderRequest, text: String) -> String {
    match link(request) {
        Some((label, url)) if !text.contains(url) => format!("{}\n\n{label}: {url}\n", text.trim_end()),
        _ => text,
    }
}

pub(super) fn in_html(request: &RenderRequest, mut html: EmailHtml) -> EmailHtml {
    let Some((label, url)) = link(request) else { return html };
    let url = escaped(url);
    // The link differs for each recipient, so it is in no shared piece.
    let mut personal = html.0.iter().rev().filter(|piece| !matches!(piece, HtmlPiece::Shared(_)));
    if !personal.any(|piece| piece.as_str().contains(&*url)) {
        add_tracking(&mut html, &|_| None, None);
        let link = format!(r#"<p style="text-align:center;font-size:13px"><a href="{url}">{}</a></p>"#, escaped(label));
        append_to_body(&mut html, link);
    }
    html
}

fn link(request: &RenderRequest) -> Option<(&str, &str)> {
    let is_email = matches!(request.form, MessageFormat::Email { .. });
    request.unsubscribe_label.as_deref().zip(request.unsubscribe.as_deref()).filter(|_| is_email)
}
