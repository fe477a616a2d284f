//! Adds open and click tracking to emails.
//!
//! A tracked link contains the send id, customer, consent purpose and target URL (empty for the tracking pixel), signed
//! and encrypted. It therefore cannot redirect anywhere else, and works even while no shard is available.

use baton_ports::channel::{DeliveryAttempt, RenderedMessage};
use baton_ports::public_paths::{CONFIRM, SURVEY, TRACK, VIEW};

use crate::links::MessageLinks;

/// The token kind from which the keys of tracked links are derived.
pub const TRACKED: &str = "tracked links";

/// Rewrites an email's links and adds the pixel, if the message has tracking enabled and the cluster has a public URL.
pub(crate) fn track(links: &MessageLinks, delivery: &mut DeliveryAttempt) {
    let DeliveryAttempt {
        send_id, customer_id, tracking: Some(tracking), message: RenderedMessage::Email(email), ..
    } = delivery
    else {
        return;
    };
    let (Some(html), Some(url), Some(signer)) = (&mut email.html, &links.url, links.signer(TRACKED)) else { return };
    let link = |page: &str| {
        let texts = [customer_id.as_str(), tracking.consent.as_str(), page].join("\0");
        format!("{url}{TRACK}{}", signer.seal(&[&send_id.0.to_be_bytes(), texts.as_bytes()].concat()))
    };
    let image = tracking.opens.then(|| link(""));
    let is_form = |page: &str| {
        page.strip_prefix(url.as_str())
            .is_some_and(|path| [SURVEY, CONFIRM, VIEW].iter().any(|own| path.starts_with(own)))
    };
    baton_templates::add_tracking(
        html,
        &|page| (tracking.clicks && !is_form(page)).then(|| link(page)),
        image.as_deref(),
    );
}
