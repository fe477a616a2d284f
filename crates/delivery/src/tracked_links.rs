//! The links in a mail that report opens and clicks.
//!
//! A link seals the send, the customer, the purpose and the page, none for the image. So it leads to that page or nowhere, and it does
//! while no shard answers.

use baton_ports::channel::{DeliveryAttempt, RenderedMessage};
use baton_ports::public_paths::{CONFIRM, SURVEY, TRACK};

use crate::links::Links;

/// What the links are sealed as.
pub const TRACKED: &str = "tracked links";

/// Makes the links of a mail tracked ones, as far as it is to be tracked and the world reaches the cluster.
pub(crate) fn track(links: &Links, delivery: &mut DeliveryAttempt) {
    let DeliveryAttempt {
        send_id, customer_id, tracking: Some(tracking), message: RenderedMessage::Email(mail), ..
    } = delivery
    else {
        return;
    };
    let (Some(html), Some(url), Some(signer)) = (&mut mail.html, &links.url, links.signer(TRACKED)) else { return };
    let link = |page: &str| {
        let texts = [customer_id.as_str(), tracking.consent.as_str(), page].join("\0");
        format!("{url}{TRACK}{}", signer.seal(&[&send_id.0.to_be_bytes(), texts.as_bytes()].concat()))
    };
    let image = tracking.opens.then(|| link(""));
    let is_form = |page: &str| {
        page.strip_prefix(url.as_str()).is_some_and(|path| path.starts_with(SURVEY) || path.starts_with(CONFIRM))
    };
    *html = baton_templates::add_tracking(
        html,
        |page| (tracking.clicks && !is_form(page)).then(|| link(page)),
        image.as_deref(),
    );
}
