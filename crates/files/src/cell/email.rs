//! Email addresses, as spreadsheets and mail programs write them.

use baton_model::address::is_email;

/// The address in lower case, without `mailto:` or a display name.
pub(crate) fn parse(text: &str) -> Option<String> {
    let text = text.trim().to_lowercase();
    let bare = text.strip_suffix('>').and_then(|named| named.split_once('<')).map_or(text.as_str(), |(_, bare)| bare);
    let address = bare.trim_start_matches("mailto:");
    is_email(address).then(|| address.to_owned())
}
