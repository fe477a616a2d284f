//! What the API serves: the gateway of a node, the way to the others, and what looks on.

use std::sync::Arc;

use baton_ports::gateway::{
    Access, Approvals, Backups, Catalogs, Cluster, Customers, Definitions, Events, Inboxes, Journeys, Membership,
    Messages, Placement, Sources, Suppressions,
};
use baton_ports::readiness::Readiness;
use baton_ports::routing::Routing;

use crate::observer::Observer;
use crate::peer::PeerChannels;
use crate::server::Entrance;

/// Everything that a server asks. The gateway answers for this node alone; asking the others is the server's business.
#[derive(Clone)]
pub struct Services {
    /// Takes events.
    pub events: Arc<dyn Events>,
    /// Publishes documents.
    pub definitions: Arc<dyn Definitions>,
    /// Knows customers.
    pub customers: Arc<dyn Customers>,
    /// Knows sends.
    pub messages: Arc<dyn Messages>,
    /// Has the inboxes of customers.
    pub inboxes: Arc<dyn Inboxes>,
    /// Has the items of catalogs.
    pub catalogs: Arc<dyn Catalogs>,
    /// Has the suppression list.
    pub suppressions: Arc<dyn Suppressions>,
    /// Knows what journeys would do.
    pub journeys: Arc<dyn Journeys>,
    /// Knows what journeys ask people.
    pub approvals: Arc<dyn Approvals>,
    /// Knows how sources do.
    pub sources: Arc<dyn Sources>,
    /// Knows the cluster.
    pub cluster: Arc<dyn Cluster>,
    /// Founds clusters, and makes callers nodes of this one.
    pub membership: Arc<dyn Membership>,
    /// Moves replicas.
    pub placement: Arc<dyn Placement>,
    /// Reads and restores everything.
    pub backups: Arc<dyn Backups>,
    /// Keeps keys.
    pub access: Arc<dyn Access>,
    /// Who is let in, and how.
    pub entrance: Entrance,
    /// Says which node leads what.
    pub routing: Arc<dyn Routing>,
    /// The connections to the other nodes.
    pub peers: PeerChannels,
    /// Says whether the node can serve; `grpc.health.v1` repeats it.
    pub readiness: Arc<dyn Readiness>,
    /// Counts answers.
    pub observer: Arc<dyn Observer>,
}
