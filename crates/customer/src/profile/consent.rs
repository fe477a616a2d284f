//! Parses the event `Consent Changed {purpose, status: granted|denied, source}`.

use baton_model::permission::{Preference, PreferenceStatement};
use baton_model::profile::Consent;
use baton_model::text_id::PurposeId;
use baton_model::value::EncodedFields;

use super::{id, invalid_property, string_property};
use crate::EventRejection;

/// The event's name.
pub(crate) const CHANGED: &str = "Consent Changed";

/// Reads the purpose and status from the event's properties.
pub(super) fn parse(properties: &EncodedFields) -> Result<Preference, EventRejection> {
    let purpose = id(properties, "purpose", "a purpose id")?;
    let purpose = PurposeId::new(&purpose).map_err(|error| invalid_property("purpose", error.to_string()))?;
    let value = match string_property(properties, "status", "`granted` or `denied`")?
        .trim()
        .to_ascii_lowercase()
        .as_str()
    {
        "granted" => Consent::Granted,
        "denied" => Consent::Denied,
        other => {
            return Err(invalid_property("status", format!("invalid value `{other}`: expected `granted` or `denied`")));
        }
    };
    Ok(Preference::Consent(purpose, value))
}

/// The consent that a double opt-in gives together with a subscription. A journey that the subscription starts needs it
/// before the consent's own event arrives.
pub(super) fn confirmed_with(
    subscription: &PreferenceStatement,
    properties: &EncodedFields,
) -> Option<PreferenceStatement> {
    subscription.confirmed_on.filter(|_| !subscription.value.is_opt_out())?;
    let purpose = properties.text("consent")?.parse().ok()?;
    Some(PreferenceStatement { value: Preference::Consent(purpose, Consent::Granted), ..subscription.clone() })
}
