//! The files of the section `tls`: read at the start, and again whenever they change.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use baton_config::address::AdvertisedAddresses;
use baton_config::{Config, TlsConfig};
use baton_net::{CertificateFiles, NodeCertificates, TlsError, host_of};
use baton_telemetry::Metrics;
use baton_worker::health::readiness::NodeReadiness;
use jiff::Timestamp;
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
