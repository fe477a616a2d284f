//! Builds each service from the parts of a node.

mod routes;

use std::sync::Arc;

use baton_actors::MergeWork;
use baton_config::Config;
use baton_consensus::network::transport::RaftInbox;
use baton_control::access::{NodeGatekeeper, signed_links};
use baton_control::budgets::NodeBudgets;
use baton_control::clock::TestClock;
use baton_control::controller::operations::OperationWaits;
use baton_control::definitions::DefinitionStore;
use baton_control::membership::incarnations::IncarnationTracker;
use baton_control::source_credentials::SourceCredentials;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_delivery::courier::NodeCourier;
use baton_delivery::items::CatalogItems;
use baton_delivery::links::MessageLinks;
use baton_delivery::provider_health::ProviderHealth;
use baton_jobs::archive::Archiver;
use baton_jobs::conversations::ConversationHealth;
use baton_jobs::earlier_erasures::EarlierErasures;
use baton_jobs::earlier_opt_outs::EarlierOptOuts;
use baton_jobs::embeddings::EmbeddingsEndpoint;
use baton_jobs::feed::FeedLeaderState;
use baton_jobs::rebuilds::ErasureReplay;
use baton_jobs::syncs::SyncProgress;
use baton_ports::clock::Clock;
use baton_ports::routing::Routing;
use baton_rpc::events::router::EventRouter;
use baton_rpc::forward::Forwarder;
use baton_rpc::observer::RpcObserver;
use baton_rpc::peer::channels::PeerChannels;
use baton_rpc::peer::clock::AdvertisedConfig;
use baton_rpc::server::routes::PortKind;
use baton_telemetry::Metrics;
use baton_worker::customers::LocalCustomers;
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::health::vitals::NodeVitals;
use baton_worker::job_runner::{Job, JobRunner};
use baton_worker::scrub::Scrubber;
use baton_worker::shards::LocalShards;
use tokio::sync::Mutex;
use tokio::sync::mpsc::Receiver;

use crate::approvals::ApprovalService;
use crate::contacts::ContactService;
use crate::customers::CustomerService;
use crate::customers::merging::requests::Merger;
use crate::events::LocalEvents;
use crate::events::names::NameCounter;
use crate::events::warnings::EventWarnings;
use crate::fan_outs::runner::FanOutRunner;
use crate::fan_outs::store::FanOutStore;
use crate::inboxes::InboxService;
use crate::inboxes::keys::InboxKeys;
use crate::internal_client::InternalClient;
use crate::internal_client::batcher::LookupBatcher;
use crate::messages::MessageService;
use crate::sources::SourceService;
use crate::sources::activity::SourceActivity;
use crate::suppressions::SuppressionService;

/// The parts of a node that services are built from. No service holds this.
#[expect(missing_docs, reason = "each field is described by its type")]
pub struct NodeApi {
    pub config: Arc<Config>,
    pub configured: AdvertisedConfig,
    pub guard: Arc<NodeGatekeeper>,
    pub routing: Arc<dyn Routing>,
    pub peers: PeerChannels,
    pub inbox: Arc<dyn RaftInbox>,
    pub system: Arc<SystemGroup>,
    pub definitions: Arc<DefinitionStore>,
    pub clock: Arc<dyn Clock>,
    pub readiness: Arc<NodeReadiness>,
    pub shards: Arc<LocalShards>,
    pub customers: Arc<LocalCustomers>,
    pub vitals: Arc<NodeVitals>,
    pub incarnations: Arc<IncarnationTracker>,
    pub waits: Arc<OperationWaits>,
    pub scrubber: Arc<Scrubber>,
    /// Writes the archive, if one is configured.
    pub archiver: Option<Arc<Archiver>>,
    pub test_clock: Option<Arc<TestClock>>,
    pub sync_progress: Arc<SyncProgress>,
    pub feed_progress: Arc<FeedLeaderState>,
    pub conversations: Arc<ConversationHealth>,
    pub embeddings: Arc<EmbeddingsEndpoint>,
    pub list: Arc<SuppressionList>,
    pub courier: NodeCourier,
    pub providers: Arc<ProviderHealth>,
    pub items: Arc<CatalogItems>,
    pub budgets: Arc<NodeBudgets>,
    pub links: MessageLinks,
    pub credentials: Arc<SourceCredentials>,
    pub activity: Arc<SourceActivity>,
    pub warnings: Arc<EventWarnings>,
    pub names: Arc<NameCounter>,
    pub clicks: Arc<crate::messages::click_bursts::ClickBursts>,
    pub observer: Arc<dyn RpcObserver>,
    pub metrics: Arc<Metrics>,
}

impl NodeApi {
    /// The API for the node's own use.
    pub fn internal_client(&self) -> InternalClient {
        let port = PortKind::Public;
        InternalClient {
            addresses: LookupBatcher::default(),
            provider_ids: LookupBatcher::default(),
            customers: self.customers(port),
            messages: self.messages(port),
            inboxes: self.inboxes(port),
            events: self.router(port),
            observer: Arc::clone(&self.observer),
        }
    }

    /// The jobs that are built from services. `merges` is the work that this node's shards request.
    pub fn jobs(&self, runner: &JobRunner, merges: Receiver<MergeWork>) -> Vec<Job> {
        let port = PortKind::Public;
        let merger = Merger {
            service: self.customers(port),
            addresses: LookupBatcher::default(),
            warnings: Arc::clone(&self.warnings),
            metrics: Arc::clone(&self.metrics),
        };
        let merging = (Arc::new(merger), Arc::new(Mutex::new(merges)));
        let counting = (Arc::clone(&self.names), Arc::clone(&self.customers));
        let mut jobs = vec![
            Job::continuous("merges", &merging, |(merger, work)| async move {
                merger.run(&mut *work.lock().await).await;
            }),
            Job::continuous("event-names", &counting, |(names, customers)| names.store_regularly(customers)),
            Arc::new(self.customers(port)).retention_job(),
            Arc::new(self.customers(port)).shortened_retention_job(),
            Arc::new(self.customers(port)).merge_repair_job(),
            Arc::new(self.customers(port)).address_scan_job(),
            Arc::new(self.customers(port)).restored_opt_outs_job(),
            Arc::new(ErasureReplay { customers: Arc::clone(&self.customers), list: Arc::clone(&self.list) }).job(),
            Arc::new(EarlierErasures { customers: Arc::clone(&self.customers), list: Arc::clone(&self.list) }).job(),
            Arc::new(ContactService(self.customers(port))).earlier_pairs_job(),
            FanOutRunner::job(self.fan_outs(), self.internal_client()),
            Arc::clone(&self.conversations).job(Arc::clone(&self.customers)),
            Job::continuous("embeddings", &self.embeddings, EmbeddingsEndpoint::keep_checking),
        ];
        let earlier_opt_outs = EarlierOptOuts { customers: Arc::clone(&self.customers), list: Arc::clone(&self.list) };
        jobs.extend(Arc::new(earlier_opt_outs).jobs());
        jobs.extend(self.archiver.iter().flat_map(|archiver| archiver.jobs(runner)));
        jobs
    }

    /// Routes the calls that arrive on a port.
    pub fn forwarder(&self, port: PortKind) -> Forwarder {
        Forwarder { routing: Arc::clone(&self.routing), peers: self.peers.clone(), port }
    }

    fn events(&self) -> Arc<LocalEvents> {
        Arc::new(LocalEvents {
            embeddings: Arc::clone(&self.embeddings),
            guard: Arc::clone(&self.guard),
            forwarder: self.forwarder(PortKind::Public),
            customers: Arc::clone(&self.customers),
            definitions: Arc::clone(&self.definitions),
            readiness: Arc::clone(&self.readiness),
            shards: Arc::clone(&self.shards),
            list: Arc::clone(&self.list),
            warnings: Arc::clone(&self.warnings),
            names: Arc::clone(&self.names),
            links: signed_links(&self.config),
            metrics: Arc::clone(&self.metrics),
        })
    }

    fn router(&self, port: PortKind) -> EventRouter {
        EventRouter { local: self.events(), forwarder: self.forwarder(port) }
    }

    fn approvals(&self, port: PortKind) -> ApprovalService {
        ApprovalService { customers: Arc::clone(&self.customers), forwarder: self.forwarder(port) }
    }

    /// The customer service of a port.
    pub fn customers(&self, port: PortKind) -> CustomerService {
        CustomerService {
            links: signed_links(&self.config),
            customers: Arc::clone(&self.customers),
            system: Arc::clone(&self.system),
            definitions: Arc::clone(&self.definitions),
            clock: Arc::clone(&self.clock),
            list: Arc::clone(&self.list),
            waiting: Arc::clone(&self.providers.waiting),
            events: self.events(),
            forwarder: self.forwarder(port),
        }
    }

    fn fan_outs(&self) -> FanOutStore {
        FanOutStore { system: Arc::clone(&self.system), clock: Arc::clone(&self.clock) }
    }

    fn inboxes(&self, port: PortKind) -> InboxService {
        InboxService {
            customers: Arc::clone(&self.customers),
            clock: Arc::clone(&self.clock),
            keys: InboxKeys {
                links: self.links.clone(),
                guard: Arc::clone(&self.guard),
                clock: Arc::clone(&self.clock),
            },
            events: self.events(),
            links: signed_links(&self.config),
            forwarder: self.forwarder(port),
        }
    }

    fn messages(&self, port: PortKind) -> MessageService {
        MessageService {
            clicks: Arc::clone(&self.clicks),
            config: Arc::clone(&self.config),
            customers: Arc::clone(&self.customers),
            system: Arc::clone(&self.system),
            definitions: Arc::clone(&self.definitions),
            clock: Arc::clone(&self.clock),
            list: Arc::clone(&self.list),
            providers: Arc::clone(&self.providers),
            items: Arc::clone(&self.items),
            links: self.links.clone(),
            events: self.events(),
            forwarder: self.forwarder(port),
        }
    }

    /// The service for event sources.
    pub fn sources(&self, port: PortKind) -> SourceService {
        SourceService {
            customers: Arc::clone(&self.customers),
            definitions: Arc::clone(&self.definitions),
            clock: Arc::clone(&self.clock),
            credentials: Arc::clone(&self.credentials),
            activity: Arc::clone(&self.activity),
            finder: self.customers(PortKind::Public),
            forwarder: self.forwarder(port),
        }
    }

    fn suppressions(&self, port: PortKind) -> SuppressionService {
        SuppressionService {
            definitions: Arc::clone(&self.definitions),
            list: Arc::clone(&self.list),
            system: Arc::clone(&self.system),
            readiness: Arc::clone(&self.readiness),
            forwarder: self.forwarder(port),
        }
    }
}
