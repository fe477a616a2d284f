//! Removes the unsubscribe link that Baton adds to marketing emails, for tests that compare the rest.

/// Returns a text without the added link.
pub fn without_footer(text: &str) -> &str {
    text.split_once("\n\nUnsubscribe or change your preferences: ").map_or(text, |(own, _)| own)
}
