//! Finds the conversations that have waited too long in the shards that this node leads, for health.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_customer::Customer;
use baton_model::conversation::ConversationState;
use baton_ports::record_store::Records;
use baton_storage::records::ReadRowError;
use baton_storage::records::conversations::queue;
use baton_wire::pb::v1 as pb;
use baton_worker::customers::LocalCustomers;
use baton_worker::job_runner::Job;
use jiff::{SignedDuration, Timestamp};

const CHECK_EVERY: Duration = Duration::from_secs(5);
const UNOWNED_WAIT_MAX: SignedDuration = SignedDuration::from_hours(1);
const OWNED_WAIT_MAX: SignedDuration = SignedDuration::from_hours(24);
const UNCLOSED_MAX: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Whether some conversation is overdue.
#[derive(Default)]
pub struct ConversationHealth(Mutex<Option<String>>);

impl ConversationHealth {
    /// Returns the job that keeps this state current.
    pub fn job(self: Arc<Self>, customers: Arc<LocalCustomers>) -> Job {
        Job::continuous("overdue-conversations", &(self, customers), |(health, customers)| {
            health.keep_checking(customers)
        })
    }

    async fn keep_checking(self: Arc<Self>, customers: Arc<LocalCustomers>) {
        loop {
            tokio::time::sleep(CHECK_EVERY).await;
            let now = customers.clock.now();
            let mut overdue = Vec::new();
            for served in customers.led() {
                overdue
                    .extend(served.read_applied(move |records| first_overdue(records, now)).await.unwrap_or_default());
            }
            *crate::lock(&self.0) = overdue.into_iter().min().map(|since| {
                format!(
                    "a conversation has been waiting for an agent since {since:.0}: see `baton conversation list`, \
                     also with `--state waiting`"
                )
            });
        }
    }

    /// Returns the warning for the cluster's health report, if a conversation is overdue.
    pub fn warnings(&self) -> Vec<String> {
        crate::lock(&self.0).iter().cloned().collect()
    }
}

fn first_overdue(records: &dyn Records, now: Timestamp) -> Result<Option<Timestamp>, ReadRowError> {
    for row in queue(records, ConversationState::Open, None) {
        let (_, entry) = row?;
        if now.duration_since(entry.since) >= if entry.owner.is_some() { OWNED_WAIT_MAX } else { UNOWNED_WAIT_MAX } {
            return Ok(Some(entry.since));
        }
    }
    // Hand-overs to a team sort first. One that is never closed may keep its customer paused.
    let oldest = queue(records, ConversationState::Waiting, None).next().transpose()?;
    Ok(oldest
        .filter(|(_, entry)| entry.team.is_some())
        .map(|(_, entry)| entry.since)
        .filter(|since| now.duration_since(*since) >= UNCLOSED_MAX))
}

/// A customer's conversation, if they have one.
pub fn to_pb(customer: &Customer) -> Option<pb::Conversation> {
    let sections = customer.sections();
    Some(baton_wire::conversation::to_pb(customer.id(), sections.profile, sections.enrolments.conversation.as_ref()?))
}
