//! Checks events that are sent with a public browser key. They are fully trusted only if the site has signed the
//! customer id.

use baton_customer::restrict_unsigned;
use baton_model::access::{ApiKey, SigningSecret};
use baton_model::event::EventOrigin;
use baton_model::event::{CLASSIFIERS, EventWarning};
use baton_model::identity::BROWSER_KEY;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use baton_ports::events::IngestEvent;
use baton_ports::intake::{ClaimedIdentity, InvalidCall, PostedEvent};
use jiff::Timestamp;
use ring::hmac;

/// Gives an event without a valid signature to its anonymous visitor, restricts it, and returns a warning for the site.
/// An event that names no user and loses nothing causes no warning.
pub(super) fn apply_key_trust(
    key: &ApiKey,
    PostedEvent { mut event, identity, visitor }: PostedEvent,
    taxonomy: &Taxonomy,
    now: Timestamp,
) -> Result<(IngestEvent, Option<EventWarning>), InvalidCall> {
    // Only Baton and services may set classifier labels.
    if event.event.context.contains(CLASSIFIERS) {
        let mut context = event.event.context.to_fields();
        context.remove(CLASSIFIERS);
        event.event.context = context.into();
    }
    if let ClaimedIdentity::Signed(signature) = &identity
        && key.signing_secrets(now).any(|secret| is_valid_signature(secret, &event.customer, signature))
    {
        event.event.context = event.event.context.with(BROWSER_KEY, Value::Bool(true));
        event.event.origin = Some(EventOrigin::SignedBrowser);
        return Ok((event, None));
    }
    let left_out = restrict_unsigned(&mut event.event, taxonomy)
        .map_err(|rejection| InvalidCall { field: Some(rejection.field), message: rejection.detail })?;
    let fault = match identity {
        ClaimedIdentity::Anonymous | ClaimedIdentity::Claimed => "is missing",
        ClaimedIdentity::Signed(_) => "is not the HMAC-SHA256 of the user id in hex",
    };
    event.customer = visitor.ok_or_else(|| InvalidCall {
        field: Some("context.userHash".to_owned()),
        message: format!("`context.userHash` {fault}, and the call has no `anonymousId`: sign the user id"),
    })?;
    if matches!(identity, ClaimedIdentity::Anonymous) && left_out.is_empty() {
        return Ok((event, None));
    }
    let loss = if left_out.is_empty() { String::new() } else { format!(" and loses {}", left_out.join(", ")) };
    let key = &key.name;
    let message = format!("{fault}, so this event from API key `{key}` goes to its anonymous visitor{loss}");
    Ok((event, Some(EventWarning::new("unsigned", "context.userHash", message))))
}

/// Checks in constant time that `signature` is the hexadecimal HMAC-SHA256 of the customer id.
fn is_valid_signature(secret: &SigningSecret, customer: &CustomerId, signature: &str) -> bool {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.0.as_bytes());
    hex::decode(signature).is_ok_and(|tag| hmac::verify(&key, customer.as_str().as_bytes(), &tag).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signature_matches_the_rfc_4231_vector() {
        const TAG: &str = "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
        let secret = SigningSecret("Jefe".to_owned());
        let data = CustomerId::new("what do ya want for nothing?").unwrap();
        assert!(is_valid_signature(&secret, &data, TAG) && is_valid_signature(&secret, &data, &TAG.to_uppercase()));
        assert!(!is_valid_signature(&secret, &CustomerId::new("ada").unwrap(), TAG));
        for wrong in ["", &TAG[..62], &TAG[..63], &format!("{TAG}00"), "äö"] {
            assert!(!is_valid_signature(&secret, &data, wrong), "{wrong}");
        }
    }
}
