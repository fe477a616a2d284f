//! Reads the credential from a record's `by` field. `ada (key deploy)` is a caller who gave the name `ada` and
//! authenticated with the API key `deploy`.

/// Returns the API key or login in `by`, such as `key deploy` or `user ada@shop.example`, or else `by` itself.
pub fn principal(by: &str) -> &str {
    let credential = by.strip_suffix(')').and_then(|rest| rest.rsplit_once('(')).map(|(_, credential)| credential);
    credential.filter(|credential| credential.starts_with("key ") || credential.starts_with("user ")).unwrap_or(by)
}
