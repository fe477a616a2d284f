//! The last successful run of each scheduled job, in the system group (the Raft group for cluster-wide state).
//!
//! Key: kind 0x66, the job's name, 0x00 and its instance. Value, layout version 1.

use super::ReadRowError;
use super::cluster::{read_all, write};
use super::key::{self, RowKind};
use super::layout::layout_struct;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

/// A successful run of a job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobRun {
    /// The name of the job.
    pub job: String,
    /// What it ran for, such as `shard 3`. Empty for a job that runs once in the cluster.
    pub instance: String,
    /// What made it due, such as the date.
    pub occasion: String,
    /// When it ended, by the wall clock.
    pub at: Timestamp,
}

layout_struct!(JobRun { job, instance, occasion, at });

/// Returns the write that stores a run in place of the previous one.
pub fn job_run_write(run: &JobRun) -> RowWrite {
    write([&key::prefix(RowKind::JobRun), run.job.as_bytes(), &[0], run.instance.as_bytes()].concat().into(), run)
}

/// Reads the last run of every job.
pub fn job_runs(records: &dyn Records) -> Result<Vec<JobRun>, ReadRowError> {
    read_all(records, RowKind::JobRun, "job run")
}
