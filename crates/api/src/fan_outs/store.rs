//! Reads and changes the stored fan-outs. Every change is made while this node is the system group's sole writer.

use std::sync::Arc;
use std::time::Duration;

use baton_control::access::hash;
use baton_control::system::SystemGroup;
use baton_model::customer_set::CustomerSet;
use baton_model::event::{Event, EventWarning};
use baton_model::value::Value;
use baton_ports::clock::Clock;
use baton_ports::errors::{ClusterError, QueryError};
use baton_rpc::status::RpcError;
use baton_storage::records::fan_outs::{self, FanOutRecord};
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{decode, encode};
use baton_wire::{instant, warning};

pub(super) const RUNNING: &str = "running";
pub(super) const DONE: &str = "done";
pub(super) const CANCELLED: &str = "cancelled";

/// Every node stores the events of all running fan-outs. A further start must be retried.
const RUNNING_MAX: usize = 200;

/// How many ended fan-outs are kept, and for how long. After that, a repeated call is still a duplicate for each
/// member.
const ENDED_MAX: usize = 1_000;
const ENDED_SECONDS_MAX: i64 = 7 * 86_400;

/// The length of an id.
const ID_BYTES: usize = 32;

/// A fan-out's decoded status, with its record.
pub(super) type StoredFanOut = (pb::FanOut, FanOutRecord);

pub(crate) struct FanOutStore {
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl FanOutStore {
    /// Stores a new fan-out, or returns the one with the same id, with a warning if its event was different.
    pub(super) async fn start(
        &self,
        set: CustomerSet,
        event: Event,
    ) -> Result<(pb::FanOut, Option<pb::FanOutWarning>), RpcError> {
        let id = short_hash(&format!("{set}\0{}", event.message_id));
        let content_hash = short_hash(&format!(
            "{}\0{}{}",
            event.name,
            Value::Map(event.properties.to_fields()),
            Value::Map(event.traits.clone())
        ));
        let mut writer = self.system.writer().await.map_err(ClusterError::unavailable)?;
        if let Some((status, record)) = self.read(&id).await? {
            let message = "this event was ignored, because its id was already used for another: give each its own id";
            let reused = EventWarning::new(EventWarning::ID_REUSED, "event.message_id", message.to_owned());
            let reused = pb::FanOutWarning { warning: Some(warning::to_pb(&reused)), members: status.members };
            return Ok((status, (record.content_hash != content_hash).then_some(reused)));
        }
        let running = self.all(true).await?;
        if running.len() >= RUNNING_MAX {
            return Err(QueryError::Exhausted { bound: "the queue of fan-outs", after: Duration::from_secs(1) }.into());
        }
        let now = self.clock.now();
        let mut status = pb::FanOut {
            id,
            message_id: event.message_id.to_string(),
            name: event.name.to_string(),
            state: RUNNING.to_owned(),
            start_time: Some(instant::to_pb(now)),
            ..Default::default()
        };
        match set {
            CustomerSet::List(name) => status.list = name,
            CustomerSet::Group(id) => status.group_id = id,
        }
        // The event has one time for all members, however late the job reaches them.
        let client_timestamp = event.client_timestamp.clone().or_else(|| Some(now.to_string()));
        let event = Some(Event { client_timestamp, sent_at: None, ..event.stamped(now) });
        let after = running.last().map_or(0, |(_, record)| record.sequence);
        let sequence = self.clock.wall_now().as_microsecond().unsigned_abs().max(after + 1);
        let record = FanOutRecord { status: encode(&status), sequence, version: writer.version(), content_hash, event };
        writer
            .write(fan_outs::writes(&status.id, &record), writer.version())
            .await
            .map_err(ClusterError::unavailable)?;
        Ok((status, None))
    }

    /// Applies a change to the newest status of a fan-out, and returns the result.
    pub(super) async fn update(&self, id: &str, change: impl FnOnce(&mut pb::FanOut)) -> Result<pb::FanOut, RpcError> {
        let mut writer = self.system.writer().await.map_err(ClusterError::unavailable)?;
        let (before, mut record) =
            self.read(id).await?.ok_or_else(|| QueryError::NotFound { what: "fan-out", id: id.to_owned() })?;
        let mut status = before.clone();
        change(&mut status);
        if status.state != RUNNING {
            status.obstacle.clear();
            record.event = None;
        }
        if status != before {
            record.status = encode(&status);
            writer.write(fan_outs::writes(id, &record), writer.version()).await.map_err(ClusterError::unavailable)?;
        }
        Ok(status)
    }

    /// Gives a running fan-out its final state.
    pub(super) fn end(&self, status: &mut pb::FanOut, state: &str) {
        if status.state == RUNNING {
            state.clone_into(&mut status.state);
            status.end_time = Some(instant::to_pb(self.clock.now()));
        }
    }

    /// Returns the running fan-outs, followed by the newest ended ones.
    pub(super) async fn list(&self, ended_max: usize) -> Result<Vec<pb::FanOut>, ClusterError> {
        let _writer = self.system.writer().await.map_err(ClusterError::unavailable)?;
        let ended = self.all(false).await?.into_iter().rev().take(ended_max);
        Ok(self.all(true).await?.into_iter().chain(ended).map(|(status, _)| status).collect())
    }

    /// Deletes the ended fan-outs that are too old or too many.
    pub(super) async fn expire(&self) -> Result<(), ClusterError> {
        let oldest = self.clock.now().as_second() - ENDED_SECONDS_MAX;
        let mut ended: Vec<_> = self
            .all(false)
            .await?
            .into_iter()
            .map(|(status, _)| (status.end_time.unwrap_or_default().seconds, status.id))
            .collect();
        ended.sort_by_key(|(end, _)| *end);
        let expired = ended.iter().rev().enumerate().filter(|(index, (end, _))| *index >= ENDED_MAX || *end < oldest);
        let removals: Vec<_> = expired.map(|(_, (_, id))| fan_outs::removal(id)).collect();
        if removals.is_empty() {
            return Ok(());
        }
        let mut writer = self.system.writer().await.map_err(ClusterError::unavailable)?;
        writer.write(removals, writer.version()).await.map_err(ClusterError::unavailable)
    }

    /// Reads one fan-out from this node's replica.
    pub(super) async fn read(&self, id: &str) -> Result<Option<StoredFanOut>, ClusterError> {
        if id.len() != ID_BYTES {
            return Ok(None);
        }
        let id = id.to_owned();
        let record = self.system.read(move |records| fan_outs::read(records, &id)).await;
        record.map_err(ClusterError::unavailable)?.map(with_status).transpose()
    }

    /// Reads the running fan-outs or the ended ones from this node's replica, in the order of their start.
    pub(super) async fn all(&self, are_running: bool) -> Result<Vec<StoredFanOut>, ClusterError> {
        let records = self.system.read(move |records| fan_outs::all(records, are_running)).await;
        records.map_err(ClusterError::unavailable)?.into_iter().map(with_status).collect()
    }
}

fn with_status(record: FanOutRecord) -> Result<StoredFanOut, ClusterError> {
    Ok((decode(&record.status).map_err(ClusterError::unavailable)?, record))
}

fn short_hash(text: &str) -> String {
    let bytes = *hash(text).0.first_chunk().expect("a SHA-256 hash has 32 bytes");
    format!("{:0ID_BYTES$x}", u128::from_be_bytes(bytes))
}
