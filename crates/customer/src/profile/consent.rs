//! `Consent Changed {purpose, status: granted|denied, source}`.

use baton_model::profile::{Consent, Profile, Stated};
use baton_model::text_id::PurposeId;
use baton_model::value::Packed;
use jiff::Timestamp;

use super::{id, invalid, text};
use crate::Rejection;

/// The event's name.
pub(crate) const CHANGED: &str = "Consent Changed";

/// Takes over what the customer stated.
pub(super) fn change(profile: &mut Profile, properties: &Packed, at: Timestamp) -> Result<(), Rejection> {
    let purpose = id(properties, "purpose", "a purpose id")?;
    let purpose = PurposeId::new(&purpose).map_err(|error| invalid("purpose", error.to_string()))?;
    let value = match text(properties, "status", "`granted` or `denied`")?.trim().to_ascii_lowercase().as_str() {
        "granted" => Consent::Granted,
        "denied" => Consent::Denied,
        other => return Err(invalid("status", format!("invalid value `{other}`: expected `granted` or `denied`"))),
    };
    let source = super::source(properties);
    super::state(&mut profile.consents, purpose, Stated { value, at, source });
    Ok(())
}
