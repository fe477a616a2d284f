//! The customer's time zone: the first valid one among the `timezone` trait and the last zone seen in an event.

use baton_model::profile::Profile;
use jiff::tz::TimeZone;
use smol_str::SmolStr;

/// A cached lookup of a profile's time zone.
#[derive(Debug, Clone, Default)]
pub(crate) struct CustomerTimeZone {
    names: [Option<SmolStr>; 2],
    zone: Option<TimeZone>,
}

impl CustomerTimeZone {
    /// Looks up the profile's time zone.
    pub fn from_profile(profile: &Profile) -> Self {
        let names = Self::names_in(profile);
        Self {
            zone: names.into_iter().flatten().find_map(baton_model::time::zone),
            names: names.map(|name| name.map(SmolStr::new)),
        }
    }

    /// Whether `profile` still has the names that were looked up.
    pub fn is_current_for(&self, profile: &Profile) -> bool {
        self.names.iter().map(Option::as_deref).eq(Self::names_in(profile))
    }

    /// Returns the profile's zone names, in order of precedence.
    pub fn names_in(profile: &Profile) -> [Option<&str>; 2] {
        [profile.text_trait("timezone"), profile.last_seen.timezone.as_deref()]
    }

    /// The zone, if one is known.
    pub fn get(&self) -> Option<&TimeZone> {
        self.zone.as_ref()
    }
}
