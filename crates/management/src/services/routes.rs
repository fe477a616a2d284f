//! Adds the services to a port.

use std::sync::Arc;

use baton_rpc::add_server;
use baton_rpc::server::routes::{PortKind, PortRoutes};
use baton_wire::methods;
use baton_wire::pb::admin::v1::access_service_server::{self, AccessServiceServer};
use baton_wire::pb::admin::v1::backup_service_server::{self, BackupServiceServer};
use baton_wire::pb::admin::v1::cluster_service_server::{self, ClusterServiceServer};
use baton_wire::pb::peer::v1::peer_service_server::PeerServiceServer;
use baton_wire::pb::v1::broadcast_service_server::{self, BroadcastServiceServer};
use baton_wire::pb::v1::catalog_service_server::{self, CatalogServiceServer};
use baton_wire::pb::v1::code_service_server::{self, CodeServiceServer};
use baton_wire::pb::v1::definition_service_server::{self, DefinitionServiceServer};
use baton_wire::pb::v1::draft_service_server::{self, DraftServiceServer};
use baton_wire::pb::v1::feed_service_server::{self, FeedServiceServer};
use baton_wire::pb::v1::image_service_server::{self, ImageServiceServer};
use baton_wire::pb::v1::insight_service_server::{self, InsightServiceServer};
use baton_wire::pb::v1::journey_service_server::{self, JourneyServiceServer};
use baton_wire::pb::v1::model_service_server::{self, ModelServiceServer};
use baton_wire::pb::v1::proposal_service_server::{self, ProposalServiceServer};
use baton_wire::pb::v1::sync_service_server::{self, SyncServiceServer};

use super::ManagementApi;
use crate::broadcasts::BroadcastService;
use crate::codes::CodeService;
use crate::drafts::DraftService;
use crate::feed::FeedService;
use crate::images::ImageService;
use crate::insights::InsightService;
use crate::syncs::SyncService;

impl ManagementApi {
    /// Adds all services in the table of roles to the routes of a port, including those of `baton-api`.
    pub fn add_to(&self, routes: &mut PortRoutes) {
        let port = routes.port();
        for name in methods::services() {
            match name {
                definition_service_server::SERVICE_NAME => {
                    add_server!(routes, DefinitionServiceServer, self.definitions(port));
                }
                catalog_service_server::SERVICE_NAME => add_server!(routes, CatalogServiceServer, self.catalogs(port)),
                code_service_server::SERVICE_NAME => {
                    add_server!(routes, CodeServiceServer, CodeService(self.definitions(port)));
                }
                image_service_server::SERVICE_NAME => {
                    add_server!(routes, ImageServiceServer, ImageService(self.definitions(port)));
                }
                journey_service_server::SERVICE_NAME => add_server!(routes, JourneyServiceServer, self.journeys(port)),
                insight_service_server::SERVICE_NAME => {
                    add_server!(routes, InsightServiceServer, InsightService(self.journeys(port)));
                }
                model_service_server::SERVICE_NAME => add_server!(routes, ModelServiceServer, self.models(port)),
                proposal_service_server::SERVICE_NAME => {
                    add_server!(routes, ProposalServiceServer, self.proposals(port));
                }
                draft_service_server::SERVICE_NAME => {
                    add_server!(routes, DraftServiceServer, DraftService(self.definitions(port)));
                }
                broadcast_service_server::SERVICE_NAME => {
                    add_server!(routes, BroadcastServiceServer, BroadcastService(self.definitions(port)));
                }
                sync_service_server::SERVICE_NAME => add_server!(
                    routes,
                    SyncServiceServer,
                    SyncService { syncs: self.syncs(), leader: self.list_leader(port) }
                ),
                backup_service_server::SERVICE_NAME => add_server!(routes, BackupServiceServer, self.backups(port)),
                access_service_server::SERVICE_NAME => add_server!(routes, AccessServiceServer, self.access(port)),
                cluster_service_server::SERVICE_NAME => {
                    let cluster = self.cluster(port, routes.shutting_down());
                    add_server!(routes, ClusterServiceServer, cluster);
                }
                feed_service_server::SERVICE_NAME => {
                    let feed = FeedService {
                        feed: self.feed(),
                        guard: Arc::clone(&self.node.guard),
                        leader: self.list_leader(port),
                        shutdown: routes.shutting_down(),
                    };
                    add_server!(routes, FeedServiceServer, feed);
                }
                _ => self.node.add_service(name, routes),
            }
        }
        if port == PortKind::Peer {
            let peers = PeerServiceServer::new(self.peer_service(routes.shutting_down()));
            let peers = peers.max_decoding_message_size(port.request_bytes_max());
            routes.add_for_raft(peers.max_encoding_message_size(port.response_bytes_max()));
        }
    }
}
