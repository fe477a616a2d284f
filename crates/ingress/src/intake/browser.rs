//! Events with a browser key: whole if the site has signed the customer's id, and else what anybody may say.

use baton_customer::restrict_unsigned;
use baton_model::access::{ApiKey, SigningSecret};
use baton_model::event::{CLASSIFIERS, EventWarning};
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::CustomerId;
use baton_ports::events::IngestEvent;
use baton_ports::intake::{ClaimedIdentity, InvalidCall, PostedEvent};
use jiff::Timestamp;
use ring::hmac;

/// The event as far as it can be believed, and what the site should know of it. That a visitor is not signed for is no news.
pub(super) fn as_trusted(
    key: &ApiKey,
    PostedEvent { mut event, identity }: PostedEvent,
    taxonomy: &Taxonomy,
    now: Timestamp,
) -> Result<(IngestEvent, Option<EventWarning>), InvalidCall> {
    // Labels come from Baton or from a service.
    if event.event.context.contains(CLASSIFIERS) {
        let mut context = event.event.context.to_fields();
        context.remove(CLASSIFIERS);
        event.event.context = context.into();
    }
    if let ClaimedIdentity::Signed(signature) = &identity
        && key.signing_secrets(now).any(|secret| signs(secret, &event.customer, signature))
    {
        return Ok((event, None));
    }
    let left_out = restrict_unsigned(&mut event.event, taxonomy)
        .map_err(|rejection| InvalidCall { field: Some(rejection.field), message: rejection.detail })?;
    let fault = match identity {
        ClaimedIdentity::Anonymous if left_out.is_empty() => return Ok((event, None)),
        ClaimedIdentity::Anonymous | ClaimedIdentity::Claimed => "is missing",
        ClaimedIdentity::Signed(_) => "is not the HMAC-SHA256 of the user id in hex",
    };
    let loss = if left_out.is_empty() { String::new() } else { format!(" and loses {}", left_out.join(", ")) };
    let message = format!("{fault}, so this event from API key `{}` triggers nothing{loss}", key.name);
    Ok((event, Some(EventWarning::new("unsigned", "context.userHash", message))))
}

/// Whether that is the HMAC-SHA256 of the id, in hex. It takes the same time wherever they differ.
fn signs(secret: &SigningSecret, customer: &CustomerId, signature: &str) -> bool {
    let byte = |at| u8::from_str_radix(signature.get(at..at + 2)?, 16).ok();
    let tag: Option<Vec<u8>> = (0..signature.len()).step_by(2).map(byte).collect();
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.0.as_bytes());
    tag.is_some_and(|tag| hmac::verify(&key, customer.as_str().as_bytes(), &tag).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_is_that_of_rfc_4231() {
        const TAG: &str = "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
        let secret = SigningSecret("Jefe".to_owned());
        let data = CustomerId::new("what do ya want for nothing?").unwrap();
        assert!(signs(&secret, &data, TAG) && signs(&secret, &data, &TAG.to_uppercase()));
        assert!(!signs(&secret, &CustomerId::new("ada").unwrap(), TAG));
        for wrong in ["", &TAG[..62], &TAG[..63], &format!("{TAG}00"), "äö"] {
            assert!(!signs(&secret, &data, wrong), "{wrong}");
        }
    }
}
