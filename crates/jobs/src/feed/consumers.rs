//! Registers consumers and stores their cursors, on the leader of the suppression list.

use std::time::Duration;

use baton_control::system::audit::AuditedCall;
use baton_model::access::AccessError;
use baton_model::feed::{CHANGE_TYPES, FeedCursor, FeedCursorError};
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_storage::records::feed::consumers::{self as rows, ConsumerRecord, ConsumerSettings};
use baton_wire::pb::peer::v1::FeedMode;
use baton_wire::pb::v1 as pb;

use super::ChangeFeed;

/// Each consumer reads every shard, so further ones are refused.
const CONSUMERS_MAX: usize = 20;
const NAME_BYTES_MAX: usize = 64;

const DAY_SECONDS: u32 = 24 * 60 * 60;
const RETENTION_DEFAULT: u32 = 7 * DAY_SECONDS;
const RETENTION_MAX: u32 = 30 * DAY_SECONDS;

/// The consumer that keeps the feed on for all exports, and for how long. A weekly export stays within that.
pub(super) const EXPORT: &str = "export";
const EXPORT_RETENTION: u32 = 8 * DAY_SECONDS;

/// How far the expiry of that consumer may lag, so that not every call writes.
const RENEW_AFTER: Duration = Duration::from_hours(1);

impl ChangeFeed {
    /// Registers a consumer, or changes its settings.
    pub async fn create(&self, request: pb::CreateConsumerRequest, by: &AuditActor) -> Result<pb::Consumer, RpcError> {
        let mut settings = self.parse(&request)?;
        let _lock = self.progress.consumers_lock.lock().await;
        let all = self.consumers().await?;
        let known = all.iter().find(|known| known.settings.name == settings.name);
        if settings.key.is_none() && settings.provider.is_none() {
            settings.key = known.and_then(|known| known.settings.key.clone());
        }
        if known.is_none() && all.iter().filter(|known| known.settings.name != EXPORT).count() >= CONSUMERS_MAX {
            return Err(
                ClusterError::refused(format!("the feed already has {CONSUMERS_MAX} consumers: delete one")).into()
            );
        }
        if known.is_some_and(|known| known.settings != settings) && !request.replace {
            return Err(ClusterError::refused(format!(
                "consumer `{}` exists with other settings: use another name, or `--replace` to change them",
                settings.name
            ))
            .into());
        }
        let mut record = ConsumerRecord {
            settings,
            cursor: crate::string_or_empty(known.map(|known| &known.cursor)),
            expires_at: None,
        };
        if known != Some(&record) {
            self.audit("feed create", by, &record.settings).await?;
            self.store(&record).await?;
        }
        if record.cursor.is_empty() {
            self.restart(&mut record, !request.skip_snapshot, FeedMode::Open).await?;
        }
        Ok(self.status(record).await)
    }

    /// Starts a consumer again at the present. The first reset after a restore begins at that restore, because a
    /// snapshot would lack the events and outcomes since then.
    pub async fn reset(&self, request: pb::ResetConsumerRequest, by: &AuditActor) -> Result<pb::Consumer, RpcError> {
        check_name(&request.name)?;
        let _lock = self.progress.consumers_lock.lock().await;
        let mut record = self.consumer(&request.name).await?;
        self.audit("feed reset", by, &record.settings).await?;
        let begins_at_restore = self.is_from_before_restore(&record.cursor).await?;
        let mode = if begins_at_restore { FeedMode::OpenAtStart } else { FeedMode::Open };
        self.restart(&mut record, !request.skip_snapshot, mode).await?;
        Ok(self.status(record).await)
    }

    /// Deletes a consumer.
    pub async fn delete(&self, name: &str, by: &AuditActor) -> Result<(), RpcError> {
        let _lock = self.progress.consumers_lock.lock().await;
        self.audit("feed delete", by, &self.consumer(name).await?.settings).await?;
        Ok(self.write_list(vec![rows::consumer_write(name, None)]).await?)
    }

    /// Fails if the consumer belongs to another API key than the caller's.
    pub async fn check_key(&self, name: &str, caller: Option<&str>) -> Result<(), RpcError> {
        check_owner(&self.consumer(name).await?.settings, caller)
    }

    /// Stores the cursor of a consumer that reads the feed itself. The first API key that does so becomes its owner.
    pub async fn acknowledge(&self, name: &str, cursor: &str, key: Option<&str>) -> Result<(), RpcError> {
        if let Some(provider) = self.consumer(name).await?.settings.provider {
            return Err(ClusterError::refused(format!(
                "Baton sends the changes of `{name}` to provider `{provider}`: create a consumer without a provider \
                 to read them"
            ))
            .into());
        }
        self.save(name, &self.decrypt(cursor).await?, key).await
    }

    pub(super) async fn save(&self, name: &str, cursor: &FeedCursor, key: Option<&str>) -> Result<(), RpcError> {
        let _lock = self.progress.consumers_lock.lock().await;
        let mut record = self.consumer(name).await?;
        let stored = self.cursor_of(&record).await?;
        if stored.origin != cursor.origin {
            return Err(RpcError::Feed(FeedCursorError::Reset));
        }
        let is_claimed = key.is_some() && record.settings.key.is_none();
        if let Some(key) = key {
            record.settings.key.get_or_insert_with(|| key.to_owned());
            check_owner(&record.settings, Some(key))?;
        }
        if stored != *cursor || is_claimed {
            self.store(&ConsumerRecord { cursor: self.encrypt(cursor)?, ..record }).await?;
        }
        Ok(())
    }

    /// Keeps the feed on for the next export.
    pub(super) async fn renew_export(&self) -> Result<(), ClusterError> {
        let expires_at = self.customers.clock.wall_now() + Duration::from_secs(EXPORT_RETENTION.into());
        if self.consumers().await?.iter().any(|known| known.expires_at > Some(expires_at - RENEW_AFTER)) {
            return Ok(());
        }
        let settings = ConsumerSettings {
            name: EXPORT.to_owned(),
            provider: None,
            types: Vec::new(),
            retention_seconds: EXPORT_RETENTION,
            key: None,
        };
        self.store(&ConsumerRecord { settings, cursor: String::new(), expires_at: Some(expires_at) }).await
    }

    pub(super) async fn consumers(&self) -> Result<Vec<ConsumerRecord>, ClusterError> {
        let mut all = self.read_list(rows::consumers).await?;
        all.retain(|consumer| consumer.expires_at.is_none_or(|at| self.customers.clock.wall_now() < at));
        Ok(all)
    }

    pub(super) async fn consumer(&self, name: &str) -> Result<ConsumerRecord, RpcError> {
        let all = self.consumers().await?;
        let names: Vec<_> = all.iter().map(|known| known.settings.name.as_str()).collect();
        Ok(all
            .iter()
            .find(|known| known.settings.name == name)
            .ok_or_else(|| crate::unknown_id_error("consumer", name, &names))?
            .clone())
    }

    /// A consumer's acknowledged cursor.
    pub(super) async fn cursor_of(&self, record: &ConsumerRecord) -> Result<FeedCursor, RpcError> {
        check_name(&record.settings.name)?;
        if record.cursor.is_empty() {
            return Err(ClusterError::refused(
                "the consumer's creation has not finished: run `baton feed create` again",
            )
            .into());
        }
        match self.decrypt(&record.cursor).await {
            // Only a restore changes the key.
            Err(RpcError::Request(_)) => Err(RpcError::Feed(FeedCursorError::Restored)),
            other => other,
        }
    }

    async fn restart(&self, record: &mut ConsumerRecord, with_snapshot: bool, mode: FeedMode) -> Result<(), RpcError> {
        record.cursor = self.encrypt(&self.open_at(mode, with_snapshot).await?)?;
        Ok(self.store(record).await?)
    }

    async fn store(&self, record: &ConsumerRecord) -> Result<(), ClusterError> {
        self.write_list(vec![rows::consumer_write(&record.settings.name, Some(record))]).await
    }

    async fn audit(&self, action: &str, by: &AuditActor, settings: &ConsumerSettings) -> Result<(), ClusterError> {
        let detail = match (&settings.provider, &settings.key) {
            (Some(provider), _) => format!("sent to provider {provider}"),
            (None, Some(key)) => format!("read with API key {key}"),
            (None, None) => "read through the API".to_owned(),
        };
        self.customers
            .system
            .record_audit(AuditedCall::new(action, by), format!("consumer {}", settings.name), detail)
            .await
    }

    fn parse(&self, request: &pb::CreateConsumerRequest) -> Result<ConsumerSettings, RequestError> {
        check_name(&request.name)?;
        if let Some(unknown) = request.types.iter().find(|kind| !CHANGE_TYPES.contains(&kind.as_str())) {
            return Err(invalid_field(
                "types",
                format!("`{unknown}` is unknown: expected some of {}", CHANGE_TYPES.join(", ")),
            ));
        }
        let retention_seconds = match request.retention_seconds {
            0 => RETENTION_DEFAULT,
            seconds @ ..=RETENTION_MAX => seconds,
            _ => return Err(invalid_field("retention_seconds", "is too long: expected at most 30 days")),
        };
        let provider = Some(request.provider.clone()).filter(|name| !name.is_empty());
        provider
            .as_deref()
            .map(|name| self.check_provider(name))
            .transpose()
            .map_err(|reason| invalid_field("provider", reason))?;
        let types = CHANGE_TYPES.map(str::to_owned).into_iter().filter(|kind| request.types.contains(kind)).collect();
        let key = Some(request.key.clone()).filter(|key| !key.is_empty());
        if key.is_some() && provider.is_some() {
            return Err(invalid_field("key", "applies only to a consumer without a provider"));
        }
        Ok(ConsumerSettings { name: request.name.clone(), provider, types, retention_seconds, key })
    }
}

fn check_owner(consumer: &ConsumerSettings, caller: Option<&str>) -> Result<(), RpcError> {
    match &consumer.key {
        Some(owner) if caller != Some(owner) => {
            Err(RpcError::Access(AccessError::ConsumerKey(consumer.name.clone(), owner.clone())))
        }
        _ => Ok(()),
    }
}

fn check_name(name: &str) -> Result<(), RequestError> {
    if name == EXPORT {
        return Err(invalid_field("name", "`export` is reserved for `baton export`: use another name"));
    }
    if (1..=NAME_BYTES_MAX).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    {
        return Ok(());
    }
    Err(invalid_field("name", format!("expected 1 to {NAME_BYTES_MAX} letters, digits, `-` and `_`")))
}
