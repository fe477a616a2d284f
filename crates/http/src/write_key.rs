//! Extracts the write key that analytics libraries send in request headers.

use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine};
use baton_model::access::KEY_PREFIX;
use baton_ports::gatekeeper::IncomingCall;

/// Returns the key from the user of basic authentication, from a bearer token, or from Jitsu's header.
pub(crate) fn in_headers(headers: &HeaderMap) -> Option<String> {
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let authorization = header(AUTHORIZATION.as_str());
    let pair = authorization.and_then(basic).or_else(|| header("x-write-key").map(str::to_owned));
    // Jitsu requires `ID:SECRET`, and some libraries send the key as the password.
    let in_pair = pair.and_then(|pair| {
        let parts = || pair.split(':').map(str::trim).filter(|part| !part.is_empty());
        parts().find(|part| part.starts_with(KEY_PREFIX)).or_else(|| parts().next()).map(str::to_owned)
    });
    in_pair.or_else(|| IncomingCall::parse_bearer_key(authorization?.as_bytes()))
}

/// The password of basic authentication.
pub(crate) fn password(headers: &HeaderMap) -> Option<String> {
    Some(basic(headers.get(AUTHORIZATION)?.to_str().ok()?)?.split_once(':')?.1.to_owned())
}

/// Decodes basic authentication to `USER:PASSWORD` (RFC 7617).
fn basic(authorization: &str) -> Option<String> {
    let (_, encoded) =
        authorization.trim().split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))?;
    String::from_utf8(BASE64_STANDARD_NO_PAD.decode(encoded.trim().trim_end_matches('=')).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_is_found_where_libraries_put_it() {
        let basic = |pair: &str| format!("Basic {}", base64::prelude::BASE64_STANDARD.encode(pair));
        for (name, value, key) in [
            ("authorization", basic("baton_k:"), Some("baton_k")),
            ("authorization", basic("baton_k"), Some("baton_k")),
            ("authorization", basic("shop:baton_k"), Some("baton_k")),
            ("authorization", basic("abc123:"), Some("abc123")),
            ("authorization", basic(":"), None),
            ("authorization", "Basic ???".to_owned(), None),
            ("authorization", "Bearer baton_k".to_owned(), Some("baton_k")),
            ("authorization", "Bearer of-a-proxy".to_owned(), None),
            ("x-write-key", "shop:baton_k".to_owned(), Some("baton_k")),
        ] {
            let headers = HeaderMap::from_iter([(name.parse().unwrap(), value.parse().unwrap())]);
            assert_eq!(in_headers(&headers).as_deref(), key, "{value}");
        }
    }
}
