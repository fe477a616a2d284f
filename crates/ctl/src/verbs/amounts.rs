//! Money and durations in tables.

/// Formats an amount with two decimals, or six if it is below 0.01.
pub(super) fn money(amount: f64) -> String {
    if amount == 0.0 || amount.abs() >= 0.01 { format!("{amount:.2}") } else { format!("{amount:.6}") }
}

/// Seconds in the largest unit that fits, such as `1.5d`.
pub(super) fn duration(seconds: f64) -> String {
    let units = [(86_400.0, "d"), (3_600.0, "h"), (60.0, "m")];
    let (size, unit) = units.into_iter().find(|(size, _)| seconds >= *size).unwrap_or((1.0, "s"));
    format!("{}{unit}", (seconds / size * 10.0).round() / 10.0)
}
