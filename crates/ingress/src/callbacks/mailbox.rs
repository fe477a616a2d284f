//! Reads the mailboxes of SMTP providers, on the controller.
//!
//! The position in a mailbox is stored as the last run of its job. It is stored after the emails before it have had
//! their effect, so a new controller may read some again. That changes nothing, because reports and replies are
//! idempotent.

mod position;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use baton_model::catch_up::CatchUpPhase;
use baton_provider_recipe::WebhookReport;
use baton_providers::imap::{ImapError, ImapMailbox, ImapSession};
use baton_worker::job_runner::{Job, JobScope};
use tokio::time::{Instant, sleep};

use self::position::MailboxPosition;
use super::{ItemAge, ProviderCallbacks};

const JOB: &str = "mailbox";

const POLL_EVERY: Duration = Duration::from_secs(5);

/// A mailbox that is first read longer after a restore is a new one.
const RESTORE_RECENT_FOR: jiff::SignedDuration = jiff::SignedDuration::from_hours(7 * 24);

/// How many emails are read between two writes of the position.
const EMAILS_PER_WRITE: usize = 50;

/// The pause after a refused login. Servers lock an account that tries more often.
const LOGIN_PAUSE: Duration = Duration::from_mins(1);

struct MailboxReader {
    callbacks: Arc<ProviderCallbacks>,
    provider: String,
    mailbox: Arc<ImapMailbox>,
    /// When the server last refused the login, and how.
    refusal: Mutex<Option<(Instant, ImapError)>>,
}

impl ProviderCallbacks {
    /// Returns a job for each mailbox. One that several providers share is counted under the first.
    pub fn mailbox_jobs(self: &Arc<Self>) -> Vec<Job> {
        let mut readers = BTreeMap::new();
        for (provider, relay) in &self.providers.relays {
            let Some(mailbox) = &relay.mailbox else { continue };
            readers.entry(mailbox.name()).or_insert_with(|| MailboxReader {
                callbacks: Arc::clone(self),
                provider: provider.clone(),
                mailbox: Arc::clone(mailbox),
                refusal: Mutex::default(),
            });
        }
        let job = |reader: MailboxReader| {
            let instance = reader.provider.clone();
            let job = Job::continuous(JOB, &Arc::new(reader), MailboxReader::run);
            job.on_controller(&self.links.system).instance(JobScope::Controller, instance)
        };
        readers.into_values().map(job).collect()
    }
}

impl MailboxReader {
    async fn run(self: Arc<Self>) -> Result<(), String> {
        let Err(error) = self.keep_reading().await;
        self.callbacks.providers.set_mailbox_error(&self.provider, Some(error.to_string()));
        Err(error.to_string())
    }

    async fn keep_reading(&self) -> Result<std::convert::Infallible, Box<dyn std::error::Error + Send + Sync>> {
        let mut session = self.connect().await?;
        let callbacks = &self.callbacks;
        // Nothing is read before a possible restore. Without one, reading begins with what has arrived meanwhile.
        let mut first = None;
        while !callbacks.links.system.has_documents() {
            let now = callbacks.providers.clock.wall_now();
            first = Some(MailboxPosition::resume(first, self.mailbox.name(), session.examine(now).await?, now));
            callbacks.providers.set_mailbox_error(&self.provider, None);
            sleep(POLL_EVERY).await;
        }
        let restored_at = self.catch_up().map(|catch_up| catch_up.since);
        let mut stored = self.stored_position();
        let mut current = stored.clone().or(first);
        loop {
            let now = callbacks.providers.clock.wall_now();
            let folder = session.examine(now).await?;
            let mut position = MailboxPosition::resume(current, self.mailbox.name(), folder, now);
            let mut uids = Vec::new();
            if folder.last_uid > position.last_uid {
                uids = session.search(position.last_uid, position.first_day()).await?;
            }
            let mut missing = None;
            for uid in uids.iter().take(EMAILS_PER_WRITE) {
                // The next search shows whether someone has moved the email away.
                let Some((raw, received_at)) = session.fetch(*uid).await? else {
                    missing = (*uid == uids[0]).then_some(*uid);
                    break;
                };
                let age = match position.age_of(received_at) {
                    ItemAge::New if received_at.zip(restored_at).is_some_and(|(at, restored)| at < restored) => {
                        ItemAge::BeforeRestore
                    }
                    age => age,
                };
                callbacks.apply(&self.provider, read_email(raw).await?, age).await?;
                position.last_uid = *uid;
            }
            if uids.last().is_none_or(|last| *last == position.last_uid) {
                position.caught_up_at = now;
            }
            if stored.as_ref().is_none_or(|stored| position.is_ahead_of(stored)) {
                callbacks.links.system.record_job_run(JOB, &self.provider, &position.to_string()).await?;
                stored = Some(position.clone());
            }
            current = Some(position);
            if let Some(uid) = missing {
                return Err(format!("the IMAP server does not return the email with UID {uid}: move it away").into());
            }
            self.callbacks.providers.set_mailbox_error(&self.provider, None);
            if uids.is_empty() {
                sleep(POLL_EVERY).await;
            }
        }
    }

    async fn connect(&self) -> Result<ImapSession, ImapError> {
        let refusal = || self.refusal.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = refusal().clone().filter(|(at, _)| at.elapsed() < LOGIN_PAUSE);
        if let Some((_, error)) = recent {
            return Err(error);
        }
        let session = self.mailbox.connect(self.callbacks.providers.clock.wall_now()).await;
        if let Err(error) = &session
            && error.is_refused_login()
        {
            *refusal() = Some((Instant::now(), error.clone()));
        }
        session
    }

    /// Returns the provider's position, or that of the same mailbox under an earlier name of the provider. Backups have
    /// no positions, so a cluster that was restored lately goes back to the time of its backup.
    fn stored_position(&self) -> Option<MailboxPosition> {
        let topology = self.callbacks.links.system.topology();
        let runs = topology.job_runs.iter().filter(|run| run.job == JOB);
        let positions = runs.filter_map(|run| Some((run, MailboxPosition::parse(&run.occasion)?)));
        let known = positions.filter(|(run, it)| run.instance == self.provider || it.mailbox == self.mailbox.name());
        known.max_by_key(|(run, _)| run.at).map(|(_, position)| position).or_else(|| {
            let restore = self.catch_up()?;
            let is_recent = self.callbacks.providers.clock.now().duration_since(restore.since) < RESTORE_RECENT_FOR;
            is_recent.then(|| MailboxPosition::at_time(restore.backup_at))
        })
    }

    /// The catch-up of the cluster's restore, whether or not it has finished.
    fn catch_up(&self) -> Option<CatchUpPhase> {
        self.callbacks.links.system.topology().restoration.as_ref()?.catch_up
    }
}

async fn read_email(raw: Vec<u8>) -> Result<WebhookReport, tokio::task::JoinError> {
    let read = move || {
        let mut report = WebhookReport::default();
        report.add_email(&raw);
        report
    };
    tokio::task::spawn_blocking(read).await
}
