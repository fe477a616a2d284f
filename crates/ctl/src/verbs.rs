//! What may be said, one file per verb.

mod apply;
mod approval;
mod backup;
mod by;
mod catalog;
mod cert;
mod cluster;
mod context;
mod customer;
mod delete;
pub mod documents;
mod event;
mod get;
mod journey;
mod key;
mod kind;
mod length;
mod list;
mod message;
mod paging;
mod restore;
mod segment;
mod source;
mod suppression;
mod template;
mod validate;

use crate::{Answer, Connection, Credentials, Endpoints, Failure, Surroundings};
use futures::future::LocalBoxFuture;

/// A verb over the public API.
#[derive(Debug, clap::Subcommand)]
pub enum Verb {
    /// Publish documents: all of them at once, or none if one has an error
    Apply(apply::Apply),
    /// Delete documents that nothing uses any more; a journey's statistics and history remain
    Delete(delete::Delete),
    /// Say what is wrong with documents, and publish nothing
    Validate(validate::Validate),
    /// Show one published document
    Get(get::Get),
    /// Show which documents are published
    List(list::List),
    /// Send events
    #[command(subcommand)]
    Event(event::EventVerb),
    /// Ask how sources do, and try a payload
    #[command(subcommand)]
    Source(source::SourceVerb),
    /// Ask about one customer, and hold one
    #[command(subcommand)]
    Customer(customer::CustomerVerb),
    /// Ask about messages, and report what became of one
    #[command(subcommand)]
    Message(message::MessageVerb),
    /// List, add, lift, import and export opt-outs, bounces and complaints by address
    #[command(subcommand)]
    Suppression(suppression::SuppressionVerb),
    /// Ask what journeys do, and would do
    #[command(subcommand)]
    Journey(journey::JourneyVerb),
    /// Look at templates before they go out
    #[command(subcommand)]
    Template(template::TemplateVerb),
    /// Upload the products, prices and stock that messages show
    #[command(subcommand)]
    Catalog(catalog::CatalogVerb),
    /// Ask who is in which segment
    #[command(subcommand)]
    Segment(segment::SegmentVerb),
    /// Answer what journeys ask people
    #[command(subcommand)]
    Approval(approval::ApprovalVerb),
    /// Write everything the cluster knows to a folder or a bucket, and look at backups
    Backup(backup::Backup),
    /// Put a backup into a cluster that was founded for it
    Restore(restore::Restore),
    /// Found a cluster, and ask about it
    #[command(subcommand)]
    Cluster(cluster::ClusterVerb),
    /// Make, rotate and revoke the keys of services and people
    #[command(subcommand)]
    Key(key::KeyVerb),
    /// Make an authority, and certificates for nodes
    #[command(subcommand)]
    Cert(cert::CertVerb),
    /// Keep endpoints, authority and key of clusters under names
    #[command(subcommand)]
    Context(context::ContextVerb),
}

impl Verb {
    /// Does it, at a node unless it needs none.
    pub fn run<'a>(
        self,
        endpoints: &'a Endpoints,
        credentials: &'a Credentials,
        surroundings: &'a Surroundings,
    ) -> LocalBoxFuture<'a, Result<Answer, Failure>> {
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
                return verb.run(surroundings).await;
            }
            let connect = async || Connection::with(credentials.client_config(endpoints, surroundings)?).await;
            match self {
                Self::Apply(verb) => verb.run(&connect().await?).await,
                Self::Delete(verb) => verb.run(&connect().await?).await,
                Self::Validate(verb) => verb.run(&connect().await?).await,
                Self::Get(verb) => verb.run(&connect().await?).await,
                Self::List(verb) => verb.run(&connect().await?).await,
                Self::Event(verb) => verb.run(&connect().await?).await,
                Self::Source(verb) => verb.run(&connect().await?).await,
                Self::Customer(verb) => verb.run(&connect().await?).await,
                Self::Segment(verb) => verb.run(&connect().await?).await,
                Self::Message(verb) => verb.run(&connect().await?).await,
                Self::Suppression(verb) => verb.run(&connect().await?).await,
                Self::Journey(verb) => verb.run(&connect().await?).await,
                Self::Template(verb) => verb.run(&connect().await?).await,
                Self::Catalog(verb) => verb.run(&connect().await?).await,
                Self::Approval(verb) => verb.run(&connect().await?).await,
                Self::Backup(verb) => verb.run(&connect().await?, surroundings).await,
                Self::Restore(verb) => verb.run(&connect().await?, surroundings).await,
                Self::Key(verb) => verb.run(&connect().await?).await,
                Self::Cert(verb) => verb.run(surroundings.now),
                Self::Context(verb) => verb.run(endpoints, credentials, surroundings),
                Self::Cluster(verb) => verb.run(&connect().await?, surroundings).await,
            }
        })
    }
}
