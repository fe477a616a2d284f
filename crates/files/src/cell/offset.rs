//! Parses time zones and UTC offsets: `Z`, `+02`, `+0200`, `UTC`, `GMT+2`, `EST`.

use jiff::tz::{Offset, TimeZone};

/// The zones of RFC 2822 that have one meaning.
const AMERICAN: [(&str, i8); 7] =
    [("EST", -5), ("EDT", -4), ("CDT", -5), ("MST", -7), ("MDT", -6), ("PST", -8), ("PDT", -7)];

/// The zone of that word, in any letter case.
pub(super) fn parse_zone(word: &str) -> Option<TimeZone> {
    let upper = word.to_ascii_uppercase();
    if ["Z", "UTC", "GMT", "UT"].contains(&upper.as_str()) {
        return Some(TimeZone::UTC);
    }
    let american = AMERICAN.iter().find(|(name, _)| *name == upper);
    if let Some((_, hours)) = american {
        return Some(TimeZone::fixed(Offset::constant(*hours)));
    }
    let signed = upper.strip_prefix("UTC").or_else(|| upper.strip_prefix("GMT")).unwrap_or(&upper);
    // Names such as `Etc/GMT+2` are left to the time zone database.
    if signed.starts_with(['+', '-', '−']) { offset(signed) } else { baton_model::time::zone(word) }
}

/// `+2`, `+02`, `+0200`, `+02:00`
fn offset(text: &str) -> Option<TimeZone> {
    let is_west = !text.starts_with('+');
    let digits = text.trim_start_matches(['+', '-', '−']);
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == 4 => digits.split_at_checked(2)?,
        None => (digits, "0"),
    };
    let number = |text: &str| (1..=2).contains(&text.len()).then(|| text.parse::<u8>().ok()).flatten().map(i32::from);
    let hours = number(hours)?;
    let minutes = number(minutes)?;
    let seconds = hours * 3600 + minutes * 60;
    // The farthest are at -12 and +14.
    let is_real = minutes < 60 && seconds <= 14 * 3600;
    Offset::from_seconds(if is_west { -seconds } else { seconds }).ok().filter(|_| is_real).map(TimeZone::fixed)
}
