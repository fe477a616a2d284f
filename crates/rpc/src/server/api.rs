//! Every service of the API with the bounds of its messages, as the public server and the peer port have them.

use std::convert::Infallible;
use std::sync::Arc;

use baton_wire::limits::{REQUEST_BYTES_MAX, RESPONSE_BYTES_MAX};
use baton_wire::pb::admin::v1::access_service_server::AccessServiceServer;
use baton_wire::pb::admin::v1::backup_service_server::BackupServiceServer;
use baton_wire::pb::admin::v1::cluster_service_server::ClusterServiceServer;
use baton_wire::pb::v1::approval_service_server::ApprovalServiceServer;
use baton_wire::pb::v1::catalog_service_server::CatalogServiceServer;
use baton_wire::pb::v1::customer_service_server::CustomerServiceServer;
use baton_wire::pb::v1::definition_service_server::DefinitionServiceServer;
use baton_wire::pb::v1::event_service_server::EventServiceServer;
use baton_wire::pb::v1::inbox_service_server::InboxServiceServer;
use baton_wire::pb::v1::journey_service_server::JourneyServiceServer;
use baton_wire::pb::v1::message_service_server::MessageServiceServer;
use baton_wire::pb::v1::source_service_server::SourceServiceServer;
use baton_wire::pb::v1::suppression_service_server::SuppressionServiceServer;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;
use tonic::service::RoutesBuilder;

use crate::access::AccessService;
use crate::approvals::ApprovalService;
use crate::backups::BackupService;
use crate::catalogs::CatalogService;
use crate::cluster::ClusterService;
use crate::customers::CustomerService;
use crate::definitions::DefinitionService;
use crate::events::EventService;
use crate::events::router::Router;
use crate::forward::Way;
use crate::inboxes::{self, InboxService};
use crate::journeys::JourneyService;
use crate::messages::MessageService;
use crate::observer::{NoObserver, Observer};
use crate::own_calls::OwnCalls;
use crate::peer::MESSAGE_BYTES_MAX;
use crate::peer::aside::Aside;
use crate::server::timed::Timed;
use crate::services::Services;
use crate::sources::SourceService;
use crate::suppressions::SuppressionService;

/// Who asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Port {
    /// Services: calls are forwarded to the leader.
    Public,
    /// Other nodes: only what this node leads is answered, and counted where the call came in.
    Peer,
}

/// Adds services to routes, whose calls are counted, and run on another runtime if there is one for them.
struct Adding<'r> {
    routes: &'r mut RoutesBuilder,
    calls: Option<Handle>,
    observer: Arc<dyn Observer>,
}

impl Adding<'_> {
    fn add<S>(&mut self, service: S) -> &mut Self
    where
        S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
        S: NamedService + Clone + Send + Sync + 'static,
        S::Future: Send + 'static,
    {
        let service = Timed { service, observer: Arc::clone(&self.observer) };
        self.routes.add_service(Aside { service, runtime: self.calls.clone() });
        self
    }
}

/// Adds the services of the API. Their calls run on `calls`, or where the server does.
pub(crate) fn add(
    routes: &mut RoutesBuilder,
    services: Services,
    port: Port,
    ending: watch::Receiver<bool>,
    calls: Option<Handle>,
) {
    let (request_bytes_max, response_bytes_max) = match port {
        Port::Public => (REQUEST_BYTES_MAX, RESPONSE_BYTES_MAX),
        Port::Peer => (MESSAGE_BYTES_MAX, MESSAGE_BYTES_MAX),
    };
    /// Bounds what a service reads and writes.
    macro_rules! bounded {
        ($service:expr) => {
            $service.max_decoding_message_size(request_bytes_max).max_encoding_message_size(response_bytes_max)
        };
    }
    let own_calls = OwnCalls::new(&services);
    let Services { events, definitions, customers, messages, inboxes, catalogs, approvals, journeys, .. } = services;
    let Services { sources, cluster, membership, placement, backups, access, suppressions, .. } = services;
    let Services { entrance, routing, peers, observer, .. } = services;
    let gatekeeper = entrance.gatekeeper;
    let way = Way { routing, peers, port };
    let router = Arc::new(Router { local: events, way: way.clone() });
    let observer = match port {
        Port::Public => observer,
        Port::Peer => Arc::new(NoObserver),
    };
    let inboxes = InboxServiceServer::new(InboxService { inboxes, way: way.clone() });
    Adding { routes, calls, observer: Arc::clone(&observer) }
        .add(bounded!(EventServiceServer::new(EventService { router, observer, ending })))
        .add(bounded!(DefinitionServiceServer::new(DefinitionService {
            definitions,
            journeys: Arc::clone(&journeys),
            way: way.clone()
        })))
        .add(bounded!(CustomerServiceServer::new(CustomerService { customers, way: way.clone() })))
        .add(bounded!(MessageServiceServer::new(MessageService { messages, way: way.clone() })))
        .add(inboxes.max_decoding_message_size(inboxes::REQUEST_BYTES_MAX))
        .add(bounded!(CatalogServiceServer::new(CatalogService { catalogs, way: way.clone() })))
        .add(bounded!(SuppressionServiceServer::new(SuppressionService { suppressions, way: way.clone() })))
        .add(bounded!(ApprovalServiceServer::new(ApprovalService { approvals, way: way.clone() })))
        .add(bounded!(JourneyServiceServer::new(JourneyService { journeys, way: way.clone() })))
        .add(bounded!(SourceServiceServer::new(SourceService { sources, calls: own_calls, way: way.clone() })))
        .add(bounded!(BackupServiceServer::new(BackupService { backups, way: way.clone() })))
        .add(bounded!(AccessServiceServer::new(AccessService { access, way: way.clone() })))
        .add(bounded!(ClusterServiceServer::new(ClusterService { cluster, membership, placement, gatekeeper, way })));
}
