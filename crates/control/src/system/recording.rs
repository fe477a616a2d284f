//! Writes audit entries, job runs and ended console sessions from any node, by forwarding them to the leader of the
//! system group (the Raft group for cluster-wide state).

use std::sync::PoisonError;
use std::time::Duration;

use baton_model::audit::AuditChange;
use baton_model::time::from_millis;
use baton_ports::errors::ClusterError;
use baton_rpc::peer::system::{self, SystemWrite};
use baton_storage::records::job_runs::{JobRun, job_run_write};
use baton_storage::records::sessions::{ended_sessions, ended_sessions_write};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::record_request::Record;
use jiff::Timestamp;
use tokio::time::{Instant, timeout};

use super::SystemGroup;
use super::audit::AuditedCall;
use crate::suppression::writing::LeaderLocation;

/// A timeout is needed because a leader that has lost its majority neither commits nor steps down.
const COMMIT_WAIT_MAX: Duration = Duration::from_secs(5);

/// The pages of an export count as one action for this long.
const EXPORT_AUDIT_WINDOW: Duration = Duration::from_mins(10);

/// The most paged actions that are remembered. Further ones get an entry for each page.
const AUDITED_EXPORTS_MAX: usize = 1_000;

impl SystemGroup {
    /// Adds an entry to the audit log. Call it before the action, so that no action lacks one.
    pub async fn record_audit(&self, call: AuditedCall, subject: String, detail: String) -> Result<(), ClusterError> {
        if self.leader_term().is_some() {
            let change = AuditChange { what: subject, before: String::new(), after: detail };
            let written = timeout(COMMIT_WAIT_MAX, self.write_audit_entry(call, vec![change])).await;
            let written = written
                .map_err(|_| ClusterError::unavailable("no majority of the nodes has stored the audit entry"))?;
            return written.map_err(ClusterError::unavailable);
        }
        let AuditedCall { action, by } = call;
        self.forward_to_leader(SystemWrite::Audit(pb::SupportAction { action, by, subject, reason: detail })).await
    }

    /// Audits a paginated export or import, unless this node has recently audited the same one. Call it for every page,
    /// because a client can skip the first.
    pub async fn record_paged_audit(
        &self,
        call: AuditedCall,
        subject: String,
        detail: &str,
    ) -> Result<(), ClusterError> {
        let key = [call.by.clone(), call.action.clone(), format!("{subject}: {detail}")];
        let recent = || {
            let mut recent = self.audited_exports.lock().unwrap_or_else(PoisonError::into_inner);
            recent.retain(|_, at| at.elapsed() < EXPORT_AUDIT_WINDOW);
            recent
        };
        if recent().contains_key(&key) {
            return Ok(());
        }
        self.record_audit(call, subject, detail.to_owned()).await?;
        let mut recent = recent();
        if recent.len() < AUDITED_EXPORTS_MAX {
            recent.insert(key, Instant::now());
        }
        Ok(())
    }

    /// Stores a successful run of a job.
    pub async fn record_job_run(&self, job: &str, instance: &str, occasion: &str) -> Result<(), ClusterError> {
        let run = pb::JobRun { job: job.to_owned(), instance: instance.to_owned(), occasion: occasion.to_owned() };
        self.record(Record::JobRun(run)).await
    }

    /// Ends a console session on every node. With `only_once`, fails if it has already ended.
    pub async fn end_session(&self, id: u64, expires_at: Timestamp, only_once: bool) -> Result<(), ClusterError> {
        self.record(Record::EndedSession(pb::EndedSession {
            id,
            expiry_unix_ms: expires_at.as_millisecond(),
            only_once,
        }))
        .await
    }

    /// Writes a record. Fails unless this node leads the system group.
    pub async fn record_as_leader(&self, record: Record) -> Result<(), ClusterError> {
        let mut writer = self.writer().await.map_err(ClusterError::unavailable)?;
        let row = match record {
            Record::JobRun(pb::JobRun { job, instance, occasion }) => {
                job_run_write(&JobRun { job, instance, occasion, at: self.now() })
            }
            Record::EndedSession(session) => {
                let mut ended =
                    self.read(|records| ended_sessions(records)).await.map_err(ClusterError::unavailable)?;
                let expires_at = from_millis(session.expiry_unix_ms);
                if session.only_once && ended.contains(session.id, expires_at) {
                    return Err(ClusterError::refused("this link has already been used"));
                }
                ended.insert(session.id, expires_at, self.now());
                ended_sessions_write(&ended)
            }
        };
        writer.write(vec![row], writer.version()).await.map_err(ClusterError::unavailable)?;
        self.refresh().await.map_err(ClusterError::unavailable)
    }

    async fn record(&self, record: Record) -> Result<(), ClusterError> {
        if self.leader_term().is_some() {
            self.record_as_leader(record).await
        } else {
            self.forward_to_leader(SystemWrite::Record(record)).await
        }
    }

    async fn forward_to_leader(&self, write: SystemWrite) -> Result<(), ClusterError> {
        let LeaderLocation::Remote(address) = LeaderLocation::for_group(self.group()) else {
            return Err(ClusterError::unavailable("the system group has no leader"));
        };
        system::write(&self.local.channels, &address, write).await.map_err(ClusterError::unavailable)
    }
}
