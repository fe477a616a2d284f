//! Adds the services to a port.

use baton_rpc::add_server;
use baton_rpc::server::routes::PortRoutes;
use baton_wire::pb::v1::approval_service_server::{self, ApprovalServiceServer};
use baton_wire::pb::v1::contact_service_server::{self, ContactServiceServer};
use baton_wire::pb::v1::conversation_service_server::{self, ConversationServiceServer};
use baton_wire::pb::v1::customer_service_server::{self, CustomerServiceServer};
use baton_wire::pb::v1::event_service_server;
use baton_wire::pb::v1::fan_out_service_server::{self, FanOutServiceServer};
use baton_wire::pb::v1::inbox_service_server::{self, InboxServiceServer};
use baton_wire::pb::v1::message_service_server::{self, MessageServiceServer};
use baton_wire::pb::v1::source_service_server::{self, SourceServiceServer};
use baton_wire::pb::v1::suppression_service_server::{self, SuppressionServiceServer};

use super::NodeApi;
use crate::contacts::ContactService;
use crate::conversations::ConversationService;
use crate::fan_outs::FanOutService;
use crate::inboxes;

impl NodeApi {
    /// Adds the service with this name to the routes of a port.
    pub fn add_service(&self, name: &str, routes: &mut PortRoutes) {
        let port = routes.port();
        match name {
            event_service_server::SERVICE_NAME => routes.add_events(self.router(port)),
            inbox_service_server::SERVICE_NAME => routes
                .add(InboxServiceServer::new(self.inboxes(port)).max_decoding_message_size(inboxes::REQUEST_BYTES_MAX)),
            fan_out_service_server::SERVICE_NAME => add_server!(
                routes,
                FanOutServiceServer,
                FanOutService { store: self.fan_outs(), forwarder: self.forwarder(port) }
            ),
            customer_service_server::SERVICE_NAME => add_server!(routes, CustomerServiceServer, self.customers(port)),
            message_service_server::SERVICE_NAME => add_server!(routes, MessageServiceServer, self.messages(port)),
            suppression_service_server::SERVICE_NAME => {
                add_server!(routes, SuppressionServiceServer, self.suppressions(port));
            }
            contact_service_server::SERVICE_NAME => {
                add_server!(routes, ContactServiceServer, ContactService(self.customers(port)));
            }
            conversation_service_server::SERVICE_NAME => {
                add_server!(routes, ConversationServiceServer, ConversationService { messages: self.messages(port) });
            }
            approval_service_server::SERVICE_NAME => add_server!(routes, ApprovalServiceServer, self.approvals(port)),
            source_service_server::SERVICE_NAME => add_server!(routes, SourceServiceServer, self.sources(port)),
            _ => unreachable!("{name} is in the table of roles, and needs a line here or in `baton-management`"),
        }
    }
}
