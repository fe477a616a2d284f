//! Makes and checks cursors. Their text is encrypted, because a snapshot's position is a customer id, and consumers
//! store and log it.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use baton_model::feed::{FeedCursor, FeedCursorError, FeedOrigin, FeedPosition, PartitionCursor};
use baton_ports::errors::{ClusterError, QueryError};
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_storage::records::feed::consumers::{self as rows};
use baton_wire::pb::peer::v1::FeedMode;
use futures::future::try_join_all;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::hmac;
use xxhash_rust::xxh3::xxh3_64;

use super::ChangeFeed;

impl ChangeFeed {
    /// Turns the feed on, and returns a cursor at its end. Only the leader of the suppression list can.
    ///
    /// A consumer or a sync must exist by then, or the feed is turned off again.
    pub(crate) async fn open(&self, with_snapshot: bool) -> Result<FeedCursor, RpcError> {
        self.open_at(FeedMode::Open, with_snapshot).await
    }

    /// Like [`Self::open`], at the position that `mode` selects.
    pub(super) async fn open_at(&self, mode: FeedMode, with_snapshot: bool) -> Result<FeedCursor, RpcError> {
        let origin = FeedOrigin {
            incarnation: self.ensure_incarnation().await?,
            recovery: self.recovery(),
            generation: crate::random(),
        };
        let topology = self.customers.system.topology();
        let mut opening = Vec::new();
        for slots in std::iter::once(None).chain(topology.slots.ranges().map(|(_, slots)| Some(slots))) {
            let start = PartitionCursor {
                slots,
                position: FeedPosition::default(),
                snapshot_after: with_snapshot.then(String::new),
            };
            opening.push(self.read_partition(start, super::partition::query(origin, mode)));
        }
        let partitions = try_join_all(opening).await?.into_iter().map(|(cursor, _)| cursor).collect();
        Ok(FeedCursor { origin, partitions })
    }

    /// The cluster's [incarnation](FeedOrigin::incarnation), which the first caller chooses.
    pub(crate) async fn ensure_incarnation(&self) -> Result<u64, ClusterError> {
        let _lock = self.progress.list_lock.lock().await;
        if let Some(known) = self.read_list(rows::incarnation).await? {
            return Ok(known);
        }
        let incarnation = crate::random();
        self.write_list(vec![rows::incarnation_write(incarnation)]).await?;
        Ok(incarnation)
    }

    /// See [`FeedOrigin::recovery`].
    pub(super) fn recovery(&self) -> u64 {
        let topology = self.customers.system.topology();
        let rebuilt_at = topology.rebuilds.values().map(|rebuild| rebuild.catch_up.since).max();
        xxh3_64(format!("{} {}", topology.restoration.is_some(), crate::string_or_empty(rebuilt_at)).as_bytes())
    }

    /// Encrypts a cursor deterministically, so equal cursors give equal strings.
    pub(super) fn encrypt(&self, cursor: &FeedCursor) -> Result<String, RpcError> {
        let (cipher, nonce_key) = self.cursor_keys()?;
        let mut bytes = Vec::from(rows::encode_cursor(cursor));
        let nonce = *hmac::sign(&nonce_key, &bytes).as_ref().first_chunk().expect("SHA-256 has 32 bytes");
        cipher
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes)
            .map_err(QueryError::internal)?;
        bytes.extend(nonce);
        Ok(BASE64_URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Decrypts a cursor and maps it to the current shards. Fails if the cluster has lost changes since the cursor was
    /// made.
    pub(super) async fn decrypt(&self, text: &str) -> Result<FeedCursor, RpcError> {
        let mut cursor = self.unseal(text)?.ok_or_else(|| {
            invalid_field("cursor", "is not one of this cluster: expected the `cursor` of a batch, unchanged")
        })?;
        if self.read_list(rows::incarnation).await? != Some(cursor.origin.incarnation)
            || cursor.origin.recovery != self.recovery()
        {
            return Err(RpcError::Feed(FeedCursorError::Restored));
        }
        cursor.follow_splits(&self.customers.system.topology().slots);
        Ok(cursor)
    }

    /// Whether a stored cursor was made before this cluster's restore.
    pub(super) async fn is_from_before_restore(&self, text: &str) -> Result<bool, ClusterError> {
        let incarnation = self.read_list(rows::incarnation).await?;
        let is_own = self.unseal(text)?.is_some_and(|cursor| Some(cursor.origin.incarnation) == incarnation);
        Ok(!is_own && !text.is_empty())
    }

    /// Returns `None` unless the text was encrypted with this cluster's key.
    fn unseal(&self, text: &str) -> Result<Option<FeedCursor>, ClusterError> {
        let (cipher, _) = self.cursor_keys()?;
        Ok(BASE64_URL_SAFE_NO_PAD.decode(text.trim()).ok().and_then(|mut bytes| {
            let (sealed, nonce) = bytes.split_last_chunk_mut()?;
            rows::decode_cursor(cipher.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), sealed).ok()?)
                .ok()
        }))
    }

    fn cursor_keys(&self) -> Result<(LessSafeKey, hmac::Key), ClusterError> {
        let topology = self.customers.system.topology();
        let link_key = topology
            .link_key
            .as_ref()
            .ok_or_else(|| ClusterError::unavailable("the cluster has no signing key yet"))?;
        let derive =
            |purpose: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &link_key.secret), purpose.as_bytes());
        let cipher = UnboundKey::new(&CHACHA20_POLY1305, derive("feed cursor").as_ref()).expect("both have 32 bytes");
        Ok((LessSafeKey::new(cipher), hmac::Key::new(hmac::HMAC_SHA256, derive("feed cursor nonce").as_ref())))
    }
}
