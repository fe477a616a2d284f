//! Adds the services to a port.

use std::sync::Arc;

use baton_rpc::server::routes::{PortKind, PortRoutes};
use baton_wire::methods;
use baton_wire::pb::admin::v1::access_service_server::{self, AccessServiceServer};
use baton_wire::pb::admin::v1::backup_service_server::{self, BackupServiceServer};
use baton_wire::pb::admin::v1::cluster_service_server::{self, ClusterServiceServer};
use baton_wire::pb::peer::v1::peer_service_server::PeerServiceServer;
use baton_wire::pb::v1::approval_service_server::{self, ApprovalServiceServer};
use baton_wire::pb::v1::broadcast_service_server::{self, BroadcastServiceServer};
use baton_wire::pb::v1::catalog_service_server::{self, CatalogServiceServer};
use baton_wire::pb::v1::code_service_server::{self, CodeServiceServer};
use baton_wire::pb::v1::contact_service_server::{self, ContactServiceServer};
use baton_wire::pb::v1::conversation_service_server::{self, ConversationServiceServer};
use baton_wire::pb::v1::customer_service_server::{self, CustomerServiceServer};
use baton_wire::pb::v1::definition_service_server::{self, DefinitionServiceServer};
use baton_wire::pb::v1::draft_service_server::{self, DraftServiceServer};
use baton_wire::pb::v1::event_service_server;
use baton_wire::pb::v1::fan_out_service_server::{self, FanOutServiceServer};
use baton_wire::pb::v1::feed_service_server::{self, FeedServiceServer};
use baton_wire::pb::v1::image_service_server::{self, ImageServiceServer};
use baton_wire::pb::v1::inbox_service_server::{self, InboxServiceServer};
use baton_wire::pb::v1::insight_service_server::{self, InsightServiceServer};
use baton_wire::pb::v1::journey_service_server::{self, JourneyServiceServer};
use baton_wire::pb::v1::message_service_server::{self, MessageServiceServer};
use baton_wire::pb::v1::model_service_server::{self, ModelServiceServer};
use baton_wire::pb::v1::proposal_service_server::{self, ProposalServiceServer};
use baton_wire::pb::v1::source_service_server::{self, SourceServiceServer};
use baton_wire::pb::v1::suppression_service_server::{self, SuppressionServiceServer};
use baton_wire::pb::v1::sync_service_server::{self, SyncServiceServer};

use super::NodeApi;
use crate::broadcasts::BroadcastService;
use crate::codes::CodeService;
use crate::contacts::ContactService;
use crate::conversations::ConversationService;
use crate::drafts::DraftService;
use crate::fan_outs::FanOutService;
use crate::feed::FeedService;
use crate::images::ImageService;
use crate::inboxes;
use crate::insights::InsightService;
use crate::syncs::SyncService;

impl NodeApi {
    /// Adds the services in the table of roles to the routes of a port.
    pub fn add_to(&self, routes: &mut PortRoutes) {
        let port = routes.port();
        let request_max = port.request_bytes_max();
        let response_max = port.response_bytes_max();
        macro_rules! add {
            ($server:ident, $service:expr) => {{
                let server = $server::new($service).max_decoding_message_size(request_max);
                routes.add(server.max_encoding_message_size(response_max));
            }};
        }
        for name in methods::services() {
            match name {
                event_service_server::SERVICE_NAME => routes.add_events(self.router(port)),
                fan_out_service_server::SERVICE_NAME => {
                    add!(
                        FanOutServiceServer,
                        FanOutService { store: self.fan_outs(), forwarder: self.forwarder(port) }
                    );
                }
                definition_service_server::SERVICE_NAME => add!(DefinitionServiceServer, self.definitions(port)),
                customer_service_server::SERVICE_NAME => add!(CustomerServiceServer, self.customers(port)),
                message_service_server::SERVICE_NAME => add!(MessageServiceServer, self.messages(port)),
                inbox_service_server::SERVICE_NAME => routes.add(
                    InboxServiceServer::new(self.inboxes(port)).max_decoding_message_size(inboxes::REQUEST_BYTES_MAX),
                ),
                catalog_service_server::SERVICE_NAME => add!(CatalogServiceServer, self.catalogs(port)),
                suppression_service_server::SERVICE_NAME => add!(SuppressionServiceServer, self.suppressions(port)),
                contact_service_server::SERVICE_NAME => {
                    add!(ContactServiceServer, ContactService(self.customers(port)));
                }
                code_service_server::SERVICE_NAME => add!(CodeServiceServer, CodeService(self.definitions(port))),
                image_service_server::SERVICE_NAME => add!(ImageServiceServer, ImageService(self.definitions(port))),
                conversation_service_server::SERVICE_NAME => {
                    add!(ConversationServiceServer, ConversationService { messages: self.messages(port) });
                }
                approval_service_server::SERVICE_NAME => add!(ApprovalServiceServer, self.approvals(port)),
                journey_service_server::SERVICE_NAME => add!(JourneyServiceServer, self.journeys(port)),
                insight_service_server::SERVICE_NAME => add!(InsightServiceServer, InsightService(self.journeys(port))),
                model_service_server::SERVICE_NAME => add!(ModelServiceServer, self.models(port)),
                proposal_service_server::SERVICE_NAME => add!(ProposalServiceServer, self.proposals(port)),
                draft_service_server::SERVICE_NAME => add!(DraftServiceServer, DraftService(self.definitions(port))),
                broadcast_service_server::SERVICE_NAME => {
                    add!(BroadcastServiceServer, BroadcastService(self.definitions(port)));
                }
                source_service_server::SERVICE_NAME => add!(SourceServiceServer, self.sources(port)),
                sync_service_server::SERVICE_NAME => {
                    add!(SyncServiceServer, SyncService { syncs: self.syncs(), leader: self.list_leader(port) });
                }
                feed_service_server::SERVICE_NAME => {
                    add!(
                        FeedServiceServer,
                        FeedService {
                            feed: self.feed(),
                            guard: Arc::clone(&self.guard),
                            leader: self.list_leader(port),
                            shutdown: routes.shutting_down()
                        }
                    );
                }
                backup_service_server::SERVICE_NAME => add!(BackupServiceServer, self.backups(port)),
                access_service_server::SERVICE_NAME => add!(AccessServiceServer, self.access(port)),
                cluster_service_server::SERVICE_NAME => add!(ClusterServiceServer, self.cluster(port)),
                _ => unreachable!("{name} is in the table of roles, and needs a line here"),
            }
        }
        if port == PortKind::Peer {
            let peers = PeerServiceServer::new(self.peer_service(routes.shutting_down()));
            routes.add_for_raft(peers.max_decoding_message_size(request_max).max_encoding_message_size(response_max));
        }
    }
}
