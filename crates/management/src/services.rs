//! Builds each service from the parts of a node.

mod routes;

use std::sync::Arc;

use baton_api::NodeApi;
use baton_control::access::signed_links;
use baton_jobs::deliveries::{DeliveryReview, OutcomeReader};
use baton_jobs::feed::ChangeFeed;
use baton_jobs::models::ModelFitter;
use baton_jobs::review::Reviewer;
use baton_jobs::syncs::SyncRunner;
use baton_model::format::DataFormat;
use baton_rpc::server::routes::PortKind;
use baton_worker::job_runner::{Job, JobRunner};
use tokio::sync::{Mutex, watch};

use crate::access::AccessService;
use crate::access::keys::KeyStore;
use crate::backups::BackupService;
use crate::catalogs::CatalogService;
use crate::cluster::ClusterService;
use crate::cluster::plans::ShownPlans;
use crate::definitions::DefinitionService;
use crate::insights::InsightService;
use crate::journeys::JourneyService;
use crate::list_leader::ListLeaderForwarder;
use crate::models::ModelService;
use crate::peers::PeerService;
use crate::proposals::ProposalService;

/// Builds the services that manage a cluster and its documents.
pub struct ManagementApi {
    node: Arc<NodeApi>,
    /// The plans that operators have seen.
    plans: Arc<ShownPlans>,
    /// Held while the test clock is stepped.
    stepping: Arc<Mutex<()>>,
    /// Held during the daily review.
    reviewing: Arc<Mutex<()>>,
    outcomes: Arc<OutcomeReader>,
}

impl ManagementApi {
    /// Builds on the parts of a node.
    pub fn new(node: Arc<NodeApi>) -> Self {
        let outcomes = Arc::new(OutcomeReader::new(Arc::clone(&node.customers), Arc::clone(&node.providers.courier)));
        Self { node, plans: Arc::default(), stepping: Arc::default(), reviewing: Arc::default(), outcomes }
    }

    /// The jobs that are built from these services.
    pub fn jobs(&self, runner: &JobRunner) -> Vec<Job> {
        let port = PortKind::Public;
        let mut jobs = vec![
            Job::continuous("key-usage", &self.keys(), KeyStore::record_uses).on_controller(&self.node.system),
            Arc::new(self.cluster(port, watch::channel(false).1)).check_job(),
            self.reviewer().job(Box::new(self.proposals(port))),
            self.syncs().job(runner),
            DeliveryReview {
                outcomes: Arc::clone(&self.outcomes),
                forwarder: self.node.forwarder(port),
                limits: self.node.config.delivery.clone(),
            }
            .job(),
        ];
        jobs.extend(self.models(port).models.jobs());
        jobs.extend(self.feed().jobs(runner));
        jobs
    }

    fn keys(&self) -> Arc<KeyStore> {
        Arc::new(KeyStore {
            system: Arc::clone(&self.node.system),
            guard: Arc::clone(&self.node.guard),
            peers: self.node.peers.clone(),
        })
    }

    fn access(&self, port: PortKind) -> AccessService {
        AccessService {
            keys: self.keys(),
            config: Arc::clone(&self.node.config),
            links: self.node.links.clone(),
            clock: Arc::clone(&self.node.clock),
            forwarder: self.node.forwarder(port),
        }
    }

    fn backups(&self, port: PortKind) -> BackupService {
        BackupService {
            has_archive: self.node.archiver.is_some(),
            system: Arc::clone(&self.node.system),
            shards: Arc::clone(&self.node.shards),
            customers: Arc::clone(&self.node.customers),
            names: Arc::clone(&self.node.names),
            list: Arc::clone(&self.node.list),
            definitions: Arc::clone(&self.node.definitions),
            keys: self.keys(),
            clock: Arc::clone(&self.node.clock),
            forwarder: self.node.forwarder(port),
        }
    }

    fn catalogs(&self, port: PortKind) -> CatalogService {
        CatalogService {
            system: Arc::clone(&self.node.system),
            definitions: Arc::clone(&self.node.definitions),
            readiness: Arc::clone(&self.node.readiness),
            forwarder: self.node.forwarder(port),
        }
    }

    fn cluster(&self, port: PortKind, shutdown: watch::Receiver<bool>) -> ClusterService {
        ClusterService {
            system: Arc::clone(&self.node.system),
            customers: Arc::clone(&self.node.customers),
            definitions: Arc::clone(&self.node.definitions),
            clock: Arc::clone(&self.node.clock),
            readiness: Arc::clone(&self.node.readiness),
            shards: Arc::clone(&self.node.shards),
            list: Arc::clone(&self.node.list),
            waits: Arc::clone(&self.node.waits),
            syncs: Arc::clone(&self.node.sync_progress),
            feed: Arc::clone(&self.node.feed_progress),
            archiver: self.node.archiver.clone(),
            conversations: Arc::clone(&self.node.conversations),
            embeddings: Arc::clone(&self.node.embeddings),
            plans: Arc::clone(&self.plans),
            configured: self.node.configured.clone(),
            vitals: Arc::clone(&self.node.vitals),
            providers: Arc::clone(&self.node.providers),
            warnings: Arc::clone(&self.node.warnings),
            guard: Arc::clone(&self.node.guard),
            test_clock: self.node.test_clock.clone(),
            stepping: Arc::clone(&self.stepping),
            sources: self.node.sources(PortKind::Public),
            journeys: self.journeys(PortKind::Public),
            shutdown,
            config: Arc::clone(&self.node.config),
            metrics: Arc::clone(&self.node.metrics),
            forwarder: self.node.forwarder(port),
        }
    }

    fn definitions(&self, port: PortKind) -> DefinitionService {
        DefinitionService {
            customers: Arc::clone(&self.node.customers),
            system: Arc::clone(&self.node.system),
            definitions: Arc::clone(&self.node.definitions),
            clock: Arc::clone(&self.node.clock),
            readiness: Arc::clone(&self.node.readiness),
            shards: Arc::clone(&self.node.shards),
            journeys: self.journeys(PortKind::Public),
            items: Arc::clone(&self.node.items),
            links: self.node.links.clone(),
            courier: self.node.courier.clone(),
            list: Arc::clone(&self.node.list),
            forwarder: self.node.forwarder(port),
        }
    }

    fn journeys(&self, port: PortKind) -> JourneyService {
        JourneyService {
            customer_service: self.node.customers(port),
            items: Arc::clone(&self.node.items),
            links: self.node.links.clone(),
            list: Arc::clone(&self.node.list),
            names: Arc::clone(&self.node.names),
            customers: Arc::clone(&self.node.customers),
            system: Arc::clone(&self.node.system),
            definitions: Arc::clone(&self.node.definitions),
            clock: Arc::clone(&self.node.clock),
            forwarder: self.node.forwarder(port),
        }
    }

    fn models(&self, port: PortKind) -> ModelService {
        // A fit queries all nodes, even for a call that was forwarded to this one.
        let models = ModelFitter {
            customers: Arc::clone(&self.node.customers),
            forwarder: self.node.forwarder(PortKind::Public),
            backend: Box::new(self.definitions(PortKind::Public)),
            attempts: Mutex::default(),
        };
        ModelService {
            publisher: self.definitions(port),
            models: Arc::new(models),
            embeddings: Arc::clone(&self.node.embeddings),
        }
    }

    fn reviewer(&self) -> Reviewer {
        Reviewer { customers: Arc::clone(&self.node.customers), reviewing: Arc::clone(&self.reviewing) }
    }

    fn proposals(&self, port: PortKind) -> ProposalService {
        ProposalService {
            publisher: self.definitions(port),
            insights: InsightService(self.journeys(PortKind::Public)),
            reviewer: self.reviewer(),
        }
    }

    fn list_leader(&self, port: PortKind) -> ListLeaderForwarder {
        ListLeaderForwarder { list: Arc::clone(&self.node.list), forwarder: self.node.forwarder(port) }
    }

    fn feed(&self) -> ChangeFeed {
        ChangeFeed {
            customers: Arc::clone(&self.node.customers),
            list: Arc::clone(&self.node.list),
            providers: Arc::clone(&self.node.providers),
            progress: Arc::clone(&self.node.feed_progress),
            links: signed_links(&self.node.config),
            metrics: Arc::clone(&self.node.metrics),
            forwarder: self.node.forwarder(PortKind::Public),
        }
    }

    fn syncs(&self) -> SyncRunner {
        SyncRunner {
            customers: Arc::clone(&self.node.customers),
            system: Arc::clone(&self.node.system),
            definitions: Arc::clone(&self.node.definitions),
            providers: Arc::clone(&self.node.providers),
            progress: Arc::clone(&self.node.sync_progress),
            store: Arc::clone(&self.node.list),
            default_country: self.node.config.delivery.default_country.clone(),
            metrics: Arc::clone(&self.node.metrics),
            feed: self.feed(),
            forwarder: self.node.forwarder(PortKind::Public),
        }
    }

    fn peer_service(&self, shutdown: watch::Receiver<bool>) -> PeerService {
        PeerService {
            providers: Arc::clone(&self.node.providers),
            inbox: Arc::clone(&self.node.inbox),
            leadership: self.node.vitals.leadership.clone(),
            customers: Arc::clone(&self.node.customers),
            clock: Arc::clone(&self.node.clock),
            incarnations: Arc::clone(&self.node.incarnations),
            scrubber: Arc::clone(&self.node.scrubber),
            archiver: self.node.archiver.clone(),
            budgets: Arc::clone(&self.node.budgets),
            keys: self.keys(),
            definitions: self.definitions(PortKind::Peer),
            merges: self.node.customers(PortKind::Peer),
            syncs: self.syncs(),
            outcomes: Arc::clone(&self.outcomes),
            format: DataFormat(self.node.config.cluster.format_max),
            configured: self.node.configured.clone(),
            forwarder: self.node.forwarder(PortKind::Peer),
            shutdown,
        }
    }
}
