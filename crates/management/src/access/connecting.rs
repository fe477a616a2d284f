//! What a client or a browser needs to connect to this node.

use std::net::{IpAddr, SocketAddr};

use baton_config::address::AdvertisedAddresses;
use baton_model::printable::one_line;
use baton_model::time::saturating_add;
use baton_net::{client_ca_file, host_of};
use baton_ports::errors::ClusterError;
use baton_ports::gatekeeper::LOGIN_LINK_KIND;
use baton_rpc::status::RpcError;
use baton_wire::pb::admin::v1 as pb;
use jiff::SignedDuration;

use super::AccessService;

const LOGIN_LINK_LIFETIME: SignedDuration = SignedDuration::from_mins(10);

/// Keeps a login link short.
const NAME_CHARS_MAX: usize = 64;

const NO_LINK_KEY: &str = "the cluster is still being initialised";

impl AccessService {
    pub(super) fn authority(&self) -> Result<pb::Authority, RpcError> {
        let Some(cluster_ca) = self.keys.guard.cluster_ca() else { return Ok(pb::Authority::default()) };
        let topology = self.keys.system.topology();
        let link_key = topology.link_key.as_ref().ok_or_else(|| ClusterError::unavailable(NO_LINK_KEY))?;
        let certificates = client_ca_file(cluster_ca, &link_key.secret).map_err(ClusterError::unavailable)?;
        Ok(pb::Authority { certificates, endpoint: format!("https://{}", self.grpc_address()) })
    }

    pub(super) fn login_link(&self, key: Option<&str>, name: &str) -> Result<pb::LoginLink, RpcError> {
        let reason =
            "a login link stands for the caller's API key, so it needs a call with one: use a context or --key-file";
        let key = key.ok_or_else(|| ClusterError::refused(reason))?;
        let signer = self.links.signer(LOGIN_LINK_KIND).ok_or_else(|| ClusterError::unavailable(NO_LINK_KEY))?;
        let end = saturating_add(self.clock.wall_now(), LOGIN_LINK_LIFETIME).as_second();
        let name = one_line(name, NAME_CHARS_MAX);
        let link = signer.seal(format!("{end} {key} {name}\n{}", uuid::Uuid::new_v4().simple()).as_bytes());
        Ok(pb::LoginLink { origin: self.console_origin(), path: format!("/console/login?link={link}") })
    }

    /// A browser on the node's own machine needs no TLS, and so no CA.
    fn console_origin(&self) -> String {
        let http = self.config.node.http;
        if http.ip().is_loopback() {
            return format!("http://{http}");
        }
        let grpc = self.grpc_address();
        let is_local = host_of(&grpc).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        let scheme = if is_local || self.keys.guard.certificates.is_none() { "http" } else { "https" };
        format!("{scheme}://{}:{}", grpc.rsplit_once(':').map_or(&*grpc, |(host, _)| host), http.port())
    }

    /// The advertised address, or the local one if that stands for all interfaces.
    fn grpc_address(&self) -> String {
        let advertised = AdvertisedAddresses::from_config(&self.config).grpc;
        match advertised.parse::<SocketAddr>() {
            Ok(address) if address.ip().is_unspecified() => format!("127.0.0.1:{}", address.port()),
            _ => advertised,
        }
    }
}
