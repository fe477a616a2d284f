//! The subcommands (verbs) of the command line, one file each.

mod amounts;
mod apply;
mod approval;
mod backup;
mod broadcast;
mod by;
mod catalog;
mod cert;
pub(crate) mod cluster;
mod code;
mod columns;
pub(crate) mod console;
mod context;
mod conversation;
mod customer;
mod delete;
mod diff;
pub mod documents;
mod duration;
mod erasure;
mod event;
mod export;
mod fan_out;
mod feed;
mod get;
mod image;
mod insights;
mod journey;
mod key;
mod kind;
mod list;
mod measure;
mod message;
mod model;
mod outline;
mod paging;
mod polling;
mod proposal;
mod pull;
mod restore;
mod segment;
mod source;
mod suppression;
mod sync;
mod template;
mod trial;
mod unseen_edits;
mod validate;
mod working_copy;

use crate::{CliError, ClusterConnection, CommandOutput, CredentialArgs, Endpoints, ProcessEnv};
use futures::future::LocalBoxFuture;

/// A verb over the public API.
#[derive(Debug, clap::Subcommand)]
pub enum Verb {
    /// Publish documents
    ///
    /// The documents are published atomically: if one has an error, none is published. Nothing is published
    /// either if that would overwrite an edit that the files have not seen, such as one from the console.
    Apply(apply::ApplyArgs),
    /// Write the cluster's edits into your files
    ///
    /// It keeps your comments, and your changes that are not published yet. It records each edit in `baton.lock`, which
    /// belongs in version control with the documents. An empty directory gets all documents.
    Pull(pull::PullArgs),
    /// Delete documents that are no longer in use
    ///
    /// A deleted journey's statistics and history are kept.
    Delete(delete::DeleteArgs),
    /// Check documents for errors without publishing them
    Validate(validate::ValidateArgs),
    /// Show what `apply` would change in the documents and for customers
    Diff(diff::DiffArgs),
    /// Show a published document
    Get(get::GetArgs),
    /// List the published documents
    List(list::ListArgs),
    /// Send an event, or import events from a file
    #[command(subcommand)]
    Event(event::EventVerb),
    /// Inspect event sources and test payloads
    #[command(subcommand)]
    Source(source::SourceVerb),
    /// Inspect, pause, export and erase customers
    #[command(subcommand)]
    Customer(customer::CustomerVerb),
    /// List and export the records of erased customers
    #[command(subcommand)]
    Erasure(erasure::ErasureVerb),
    /// Send, inspect, retry and resend messages, and report their delivery status
    #[command(subcommand)]
    Message(message::MessageVerb),
    /// Manage the suppression list of opt-outs, bounces and complaints
    #[command(subcommand)]
    Suppression(suppression::SuppressionVerb),
    /// Show statistics for journeys, and simulate, import or end them
    #[command(subcommand)]
    Journey(journey::JourneyVerb),
    /// Send one event to all members of a list or a group
    #[command(subcommand)]
    FanOut(fan_out::FanOutVerb),
    /// List, pause, resume and cancel broadcasts
    #[command(subcommand)]
    Broadcast(broadcast::BroadcastVerb),
    /// Show what journeys and channels earn and cost
    Insights(insights::InsightsArgs),
    /// Show the results of measures, such as the time to a first order
    Measure(measure::MeasureArgs),
    /// Show whether the policies that have a trial help their goal
    Trial(trial::TrialArgs),
    /// Export events, decisions, outcomes, messages, profiles and permissions
    ///
    /// Each run adds what is new to a directory or S3, as compressed JSON Lines files for a data warehouse. If it is
    /// interrupted, run it again. It exits with code 6 if retention has removed data since the previous run before it
    /// could be exported.
    Export(export::ExportArgs),
    /// Show, fit and restore what Baton learns: splits, send times, scores, classifiers and recommenders
    #[command(subcommand)]
    Model(model::ModelVerb),
    /// Propose changes of documents, and approve or reject proposals
    #[command(subcommand)]
    Proposal(proposal::ProposalVerb),
    /// Preview templates and send test messages
    #[command(subcommand)]
    Template(template::TemplateVerb),
    /// Manage the catalogs of products, prices and stock that messages show
    #[command(subcommand)]
    Catalog(catalog::CatalogVerb),
    /// Manage the pools of single-use codes, such as coupons
    #[command(subcommand)]
    Code(code::CodeVerb),
    /// Upload, list and delete images for emails
    #[command(subcommand)]
    Image(image::ImageVerb),
    /// List segments and their members
    #[command(subcommand)]
    Segment(segment::SegmentVerb),
    /// Inspect and repair the syncs that keep ad audiences and CRM lists equal to segments
    #[command(subcommand)]
    Sync(sync::SyncVerb),
    /// Stream changes to other systems, or send them as webhooks
    #[command(subcommand)]
    Feed(feed::FeedVerb),
    /// List, approve and reject the approval requests of journeys
    #[command(subcommand)]
    Approval(approval::ApprovalVerb),
    /// Read and answer what customers write
    #[command(subcommand)]
    Conversation(conversation::ConversationVerb),
    /// Back up the cluster to a directory or S3, or list and verify backups
    ///
    /// The cluster keeps running during a backup.
    Backup(backup::BackupArgs),
    /// Restore an archive or a backup into a newly initialised cluster
    Restore(restore::RestoreArgs),
    /// Initialise, inspect and manage a cluster
    #[command(subcommand)]
    Cluster(cluster::ClusterVerb),
    /// Print a link that logs in to the console
    ///
    /// The link works once, within ten minutes. The login has the roles of this command's API key.
    Console(console::ConsoleArgs),
    /// Create, list, rotate and revoke API keys
    #[command(subcommand)]
    Key(key::KeyVerb),
    /// Create a certificate authority (CA) and node certificates
    #[command(subcommand)]
    Cert(cert::CertVerb),
    /// Manage named contexts: the endpoints, CA and API key of each cluster
    #[command(subcommand)]
    Context(context::ContextVerb),
}

impl Verb {
    /// Runs the command, and connects to a node if the command needs one.
    pub fn run<'a>(
        self,
        endpoints: &'a Endpoints,
        credentials: &'a CredentialArgs,
        process_env: &'a ProcessEnv,
    ) -> LocalBoxFuture<'a, Result<CommandOutput, CliError>> {
        Box::pin(async move {
            if let Self::Journey(journey::JourneyVerb::Import(verb)) = &self {
                return verb.run();
            }
            if let Self::Event(event::EventVerb::Import(verb)) = &self
                && verb.is_preview()
            {
                return verb.preview();
            }
            if let Self::Backup(verb) = &self
                && let Some(verb) = verb.verb()
            {
                return verb.run(process_env).await;
            }
            if let Self::Cluster(cluster::ClusterVerb::Health(verb)) = &self
                && let Some(wait) = verb.wait()
            {
                // A key file may be standard input, which can be read only once.
                let first = credentials.client_config(endpoints, process_env)?;
                let config = || {
                    if credentials.key_file.is_some() {
                        Ok(first.clone())
                    } else {
                        credentials.client_config(endpoints, process_env)
                    }
                };
                return cluster::health::wait_until_healthy(config, wait, process_env.now).await;
            }
            let connect =
                async || ClusterConnection::with_config(credentials.client_config(endpoints, process_env)?).await;
            match self {
                Self::Apply(verb) => verb.run(&connect().await?).await,
                Self::Pull(verb) => verb.run(&connect().await?).await,
                Self::Delete(verb) => verb.run(&connect().await?).await,
                Self::Validate(verb) => verb.run(&connect().await?).await,
                Self::Diff(verb) => verb.run(&connect().await?).await,
                Self::Get(verb) => verb.run(&connect().await?).await,
                Self::List(verb) => verb.run(&connect().await?).await,
                Self::Event(verb) => verb.run(&connect().await?).await,
                Self::Source(verb) => verb.run(&connect().await?).await,
                Self::Customer(verb) => verb.run(&connect().await?).await,
                Self::Erasure(verb) => verb.run(&connect().await?).await,
                Self::Segment(verb) => verb.run(&connect().await?).await,
                Self::Sync(verb) => verb.run(&connect().await?).await,
                Self::Feed(verb) => verb.run(&connect().await?).await,
                Self::Message(verb) => verb.run(&connect().await?).await,
                Self::Suppression(verb) => verb.run(&connect().await?).await,
                Self::Journey(verb) => verb.run(&connect().await?).await,
                Self::FanOut(verb) => verb.run(&connect().await?).await,
                Self::Broadcast(verb) => verb.run(&connect().await?).await,
                Self::Insights(verb) => verb.run(&connect().await?).await,
                Self::Measure(verb) => verb.run(&connect().await?).await,
                Self::Trial(verb) => verb.run(&connect().await?).await,
                Self::Model(verb) => verb.run(&connect().await?).await,
                Self::Proposal(verb) => verb.run(&connect().await?).await,
                Self::Template(verb) => verb.run(&connect().await?).await,
                Self::Code(verb) => verb.run(&connect().await?).await,
                Self::Image(verb) => verb.run(&connect().await?).await,
                Self::Catalog(verb) => verb.run(&connect().await?).await,
                Self::Conversation(verb) => verb.run(&connect().await?).await,
                Self::Approval(verb) => verb.run(&connect().await?).await,
                Self::Backup(verb) => verb.run(&connect().await?, process_env).await,
                Self::Restore(verb) => verb.run(&connect().await?, process_env).await,
                Self::Export(verb) => verb.run(&connect().await?, process_env).await,
                Self::Console(verb) => verb.run(&connect().await?).await,
                Self::Key(verb) => verb.run(&connect().await?).await,
                Self::Cert(verb) => verb.run(process_env.now),
                Self::Context(verb) => verb.run(endpoints, credentials, process_env),
                Self::Cluster(verb @ cluster::ClusterVerb::Init(_)) => {
                    let config = credentials.client_config(endpoints, process_env)?;
                    verb.run(&ClusterConnection::within(config, cluster::init::START_WAIT_MAX).await?, process_env)
                        .await
                }
                Self::Cluster(verb) => verb.run(&connect().await?, process_env).await,
            }
        })
    }
}
