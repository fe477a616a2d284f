//! What operators change about a sync: pause, resume, resync, confirm and abandon.

use baton_control::system::audit::AuditedCall;
use baton_model::sync::{BrakeState, ExternalList, SyncBrake};
use baton_model::text_id::SyncId;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_storage::records::syncs::{self as rows, ListControl};
use baton_wire::pb::v1 as pb;

use super::status::{BRAKED, FAILING};
use super::{SyncRunner, SyncedList, schedule};

/// A pause can name a sync that does not exist, so their number needs a limit of its own.
const PAUSED_MAX: usize = 200;

/// An operator's request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SyncCommand {
    /// Send only the removals that must not wait.
    Pause,
    /// End a pause or a back-off.
    Resume,
    /// Send every member again.
    Resync,
    /// Release the brake, which holds back an unusually large change.
    Confirm,
}

impl SyncRunner {
    /// Stores a request, and starts a pass.
    pub async fn control(
        &self,
        control: SyncCommand,
        request: pb::ControlSyncRequest,
        by: &AuditActor,
    ) -> Result<pb::ControlSyncResponse, RpcError> {
        let id = SyncId::new(&request.sync).map_err(|error| invalid_field("sync", error))?;
        let may_be_unknown = match control {
            SyncCommand::Pause => request.unpublished,
            SyncCommand::Resume => self.paused().await?.contains(&id),
            SyncCommand::Resync | SyncCommand::Confirm => false,
        };
        let mut lists = match self.lists_of(id.as_str()).await {
            Err(RpcError::Shard(_)) if may_be_unknown => Vec::new(),
            lists => lists?,
        };
        if control == SyncCommand::Confirm {
            lists.retain(|list| {
                self.progress.update(&list.record.target, |report| {
                    report.brake == BrakeState::Engaged && report.revision == list.revision
                })
            });
            if lists.is_empty() {
                return Err(ClusterError::refused(format!(
                    "the brake of sync `{id}` holds no removals back: see `baton sync list`"
                ))
                .into());
            }
        } else if !may_be_unknown && control != SyncCommand::Resume && lists.iter().all(|list| list.rules().is_none()) {
            return Err(ClusterError::refused(format!(
                "sync `{id}` is deleted, and its list is being emptied: publish it again to keep the members"
            ))
            .into());
        }
        let action = format!("sync {control:?}").to_lowercase();
        self.system.record_audit(AuditedCall::new(action, by), format!("sync {id}"), "requested".to_owned()).await?;
        if matches!(control, SyncCommand::Pause | SyncCommand::Resume) {
            self.set_paused(&id, control == SyncCommand::Pause).await?;
        }
        let incarnation = self.feed.ensure_incarnation().await?;
        for SyncedList { record, revision, .. } in lists {
            self.change_control(&record.target, |stored| match control {
                SyncCommand::Resync => *stored = ListControl { generation: crate::random(), incarnation, ..*stored },
                SyncCommand::Confirm => stored.brake = SyncBrake::accepting(revision),
                SyncCommand::Pause | SyncCommand::Resume => {}
            })
            .await?;
            self.progress.update(&record.target, |report| {
                report.requests += 1;
                report.checked_at.take_if(|_| control != SyncCommand::Pause);
            });
        }
        Ok(pb::ControlSyncResponse {})
    }

    /// Gives up emptying the former lists of a sync.
    pub async fn abandon(&self, sync: &str, by: &AuditActor) -> Result<pb::AbandonListsResponse, RpcError> {
        let mut former = self.lists().await?;
        former.retain(|_, list| {
            list.sync.is_none()
                && list.record.sync.as_str() == sync
                && [FAILING, BRAKED].contains(&self.status(list).state.as_str())
        });
        if former.is_empty() {
            let reason = "no sync of that id has a failing former list: see `baton sync list`, or first delete the \
                sync or change its `list`";
            return Err(ClusterError::refused(reason).into());
        }
        for target in former.keys() {
            let subject = format!("list {}/{}", target.provider, target.list);
            self.system.record_audit(AuditedCall::new("sync abandon", by), subject, "abandoned".to_owned()).await?;
            self.progress.update(target, |report| report.is_abandoned = true);
        }
        while self.lists().await?.keys().any(|target| former.contains_key(target)) {
            tokio::time::sleep(schedule::POLL_EVERY).await;
        }
        Ok(pb::AbandonListsResponse {})
    }

    /// The current and the former lists of a sync. Fails if there are none.
    pub(super) async fn lists_of(&self, sync: &str) -> Result<Vec<SyncedList>, RpcError> {
        let (own, others): (Vec<_>, Vec<_>) =
            self.lists().await?.into_values().partition(|list| list.record.sync.as_str() == sync);
        let known: Vec<_> = others.iter().map(|list| list.record.sync.as_str()).collect();
        if own.is_empty() { Err(crate::unknown_id_error("sync", sync, &known).into()) } else { Ok(own) }
    }

    pub(super) async fn paused(&self) -> Result<Vec<SyncId>, ClusterError> {
        Ok(self.store.read(|records, _| rows::paused(records)).await?)
    }

    /// Changes the controls of a list, and creates them if it has none.
    pub(super) async fn change_control<T>(
        &self,
        target: &ExternalList,
        change: impl FnOnce(&mut ListControl) -> T,
    ) -> Result<T, ClusterError> {
        let _lock = self.progress.control_lock.lock().await;
        let incarnation = self.feed.ensure_incarnation().await?;
        let is_restored = self.system.topology().restoration.is_some();
        let list = target.clone();
        let read = self.store.read(move |records, _| {
            let stored = rows::control(records, &list)?;
            // A backup of format 8 has members without controls.
            Ok((stored, stored.is_none() && is_restored && rows::members(records, &list).next().is_some()))
        });
        let (stored, is_from_backup) = read.await?;
        let mut control = stored.unwrap_or(ListControl {
            incarnation: if is_from_backup { 0 } else { incarnation },
            ..ListControl::default()
        });
        let result = change(&mut control);
        if stored != Some(control) {
            self.store.write_as_leader(vec![rows::control_write(target, Some(control)).into()]).await?;
        }
        Ok(result)
    }

    async fn set_paused(&self, sync: &SyncId, is_paused: bool) -> Result<(), ClusterError> {
        let _lock = self.progress.control_lock.lock().await;
        self.store.catch_up().await?;
        let mut paused = self.paused().await?;
        paused.retain(|known| known != sync);
        paused.extend(is_paused.then(|| sync.clone()));
        if paused.len() > PAUSED_MAX {
            return Err(ClusterError::refused(format!(
                "{PAUSED_MAX} syncs are paused, such as `{}`: resume some",
                paused[0]
            )));
        }
        Ok(self.store.write_as_leader(vec![rows::paused_write(&paused).into()]).await.map(drop)?)
    }
}
