//! Messages with a secret print without it, so that no log line and no panic shows one.

use std::fmt;

use super::admin::v1::{InitResponse, IssuedKey, JoinToken, LoginLink};
use super::peer::v1::{JoinRequest, JoinResponse};
use super::v1::{InboxKey, ListInboxRequest, UpdateInboxRequest};

/// The placeholder for a secret.
const HIDDEN: &str = "…";

impl fmt::Debug for JoinRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { token: _, nonce, peer_address, grpc_address, zone, shard_count, format, capacity } = self;
        f.debug_struct("JoinRequest")
            .field("token", &HIDDEN)
            .field("nonce", nonce)
            .field("peer_address", peer_address)
            .field("grpc_address", grpc_address)
            .field("zone", zone)
            .field("shard_count", shard_count)
            .field("format", format)
            .field("capacity", capacity)
            .finish()
    }
}

impl fmt::Debug for InitResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster_id, join_token: _, seeds } = self;
        f.debug_struct("InitResponse")
            .field("cluster_id", cluster_id)
            .field("join_token", &HIDDEN)
            .field("seeds", seeds)
            .finish()
    }
}

impl fmt::Debug for IssuedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, secret: _, signing_secret: _ } = self;
        f.debug_struct("IssuedKey").field("key", key).field("secret", &HIDDEN).field("signing_secret", &HIDDEN).finish()
    }
}

/// Declares messages of which nothing but the name is printed.
macro_rules! hidden {
    ($($message:ident),*) => {
        $(impl fmt::Debug for $message {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct(stringify!($message)).finish_non_exhaustive()
            }
        })*
    };
}

hidden!(JoinResponse, JoinToken, LoginLink, InboxKey, ListInboxRequest, UpdateInboxRequest);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_secret_is_printed() {
        let secret = || "s3cret".to_owned();
        let join = JoinRequest { token: secret(), zone: "eu-1".to_owned(), ..JoinRequest::default() };
        let init = InitResponse { cluster_id: "c1".to_owned(), join_token: secret(), seeds: Vec::new() };
        let issued = IssuedKey { key: None, secret: secret(), signing_secret: secret() };
        for (printed, rest) in
            [(format!("{join:?}"), "eu-1"), (format!("{init:?}"), "c1"), (format!("{issued:?}"), "key")]
        {
            assert!(!printed.contains("s3cret") && printed.contains(rest), "{printed}");
        }
    }
}
