//! Keeps the node's certificate current. The files of the section `tls` are read again whenever they change. Without
//! them, a node of a cluster that has its own CA issues a *managed* certificate, and renews it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use baton_config::address::AdvertisedAddresses;
use baton_config::{Config, TlsConfig};
use baton_control::system::SystemGroup;
use baton_model::ids::NodeId;
use baton_net::{CertificateFiles, CertificateRequest, NodeCertificates, TlsError, host_of};
use baton_telemetry::Metrics;
use baton_worker::health::readiness::NodeReadiness;
use jiff::{SignedDuration, Timestamp};
use tokio::task::spawn_blocking;

/// How often the files are read. Their content is compared, which notices every way of replacing them, symbolic links
/// too.
const READ_EVERY: Duration = Duration::from_secs(1);

/// Loads the node's certificates. Returns `None` if TLS is not configured.
pub(crate) fn load_certificates(config: &Config) -> Result<Option<Arc<NodeCertificates>>, TlsError> {
    let TlsConfig { certificate: Some(certificate), key: Some(key), authority: Some(authority) } = config.tls.clone()
    else {
        return Ok(None);
    };
    let peer = AdvertisedAddresses::from_config(config).peer;
    // A single node may have a local peer address, which the certificate need not name because no other machine calls
    // it.
    let is_local = |host: &str| host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified());
    let host = Some(host_of(&peer)).filter(|host| !is_local(host)).map(str::to_owned);
    NodeCertificates::load(CertificateFiles { certificate, key, ca: authority, host }).map(Some)
}

/// Returns what a managed certificate must state, as far as the configuration tells.
pub(crate) fn certificate_request(config: &Config, node: NodeId) -> CertificateRequest {
    let AdvertisedAddresses { peer, grpc } = AdvertisedAddresses::from_config(config);
    let advertised = [peer, grpc].map(|address| host_of(&address).to_owned());
    let hosts = [&advertised[..], &config.node.certificate_names].concat();
    let lifetime = SignedDuration::from_mins(config.node.certificate_minutes.into());
    CertificateRequest { node, hosts, lifetime, root_secret: None }
}

/// Renews a managed certificate if it is due, or lacks what the system group says.
pub(crate) fn renew_certificate(certificates: &NodeCertificates, config: &Config, system: &SystemGroup) {
    let topology = system.topology();
    let mut request = certificate_request(config, system.node());
    // The others call the stored address until this node has announced its new one.
    let stored = topology.nodes.get(&system.node()).map(|node| host_of(&node.peer_address).to_owned());
    request.hosts.extend(stored.filter(|host| !request.hosts.contains(host)));
    request.root_secret = topology.link_key.as_ref().map(|key| key.secret.clone());
    match certificates.renew(request) {
        Ok(true) => tracing::info!("renewed the TLS certificate"),
        Ok(false) => {}
        Err(error) => tracing::error!(%error, "failed to renew the TLS certificate"),
    }
}

/// Keeps renewing a managed certificate.
pub(crate) async fn keep_renewing(certificates: Arc<NodeCertificates>, config: Arc<Config>, system: Arc<SystemGroup>) {
    let mut topology = system.watch_topology();
    loop {
        renew_certificate(&certificates, &config, &system);
        // Services fail their handshakes until a node has the root CA that a restore has brought back.
        tokio::select! {
            Ok(()) = topology.changed() => {}
            () = tokio::time::sleep(READ_EVERY) => {}
        }
    }
}

/// Reloads the files when they change, and reports the certificate's expiry and validity. `advertised` is the value of
/// `node.advertise_grpc`. A certificate that lacks its host is only a warning, because a proxy may have its own.
pub(crate) async fn watch_certificates(
    certificates: Arc<NodeCertificates>,
    advertised: String,
    metrics: Arc<Metrics>,
    readiness: Arc<NodeReadiness>,
) {
    let mut has_failed = false;
    loop {
        let expiry = certificates.expiry();
        metrics.access.certificate_expiry.set(expiry.map_or(0, Timestamp::as_second));
        readiness.set_certificate(expiry, certificates.fault());
        tokio::time::sleep(READ_EVERY).await;
        let reading = Arc::clone(&certificates);
        let Ok(read) = spawn_blocking(move || reading.reload()).await else { continue };
        match &read {
            Ok(true) => tracing::info!("reloaded the TLS certificates"),
            // The first failure is not logged, because the files may be only partly replaced.
            Err(error) if has_failed => {
                tracing::error!(%error, "the TLS certificates changed but cannot be used; keeping the previous ones");
            }
            Ok(false) | Err(_) => {}
        }
        let warning = match &read {
            Err(fault) if has_failed => {
                Some(format!("the new TLS files cannot be used, so the node would not start again: {fault}"))
            }
            _ => (!advertised.is_empty() && !certificates.matches_host(&advertised)).then(|| {
                format!(
                    "the certificate does not name `{}`, so clients that connect to `node.advertise_grpc` refuse it: \
                     renew it with that name",
                    host_of(&advertised)
                )
            }),
        };
        readiness.set_certificate_warning(warning);
        has_failed = read.is_err();
    }
}
