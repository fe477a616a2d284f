//! The files of the section `tls`: read at the start, and again whenever they change.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use baton_config::address::Addresses;
use baton_config::{Config, TlsConfig};
use baton_net::{CertificateFiles, Certificates, TlsError, host_of};
use baton_telemetry::Metrics;
use baton_worker::health::readiness::NodeReadiness;
use jiff::Timestamp;
use tokio::task::spawn_blocking;

/// How often the files are read. Their content is compared, which notices every way of replacing them, symbolic links too.
const READ_EVERY: Duration = Duration::from_secs(1);

/// The certificates of a node that has some.
pub(crate) fn load_certificates(config: &Config) -> Result<Option<Arc<Certificates>>, TlsError> {
    let TlsConfig { certificate: Some(certificate), key: Some(key), authority: Some(authority) } = config.tls.clone()
    else {
        return Ok(None);
    };
    let peer = Addresses::of(config).peer;
    // A node that is alone has a peer address by which no other machine calls it.
    let is_local = |host: &str| host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified());
    let host = Some(host_of(&peer)).filter(|host| !is_local(host)).map(str::to_owned);
    Certificates::load(CertificateFiles { certificate, key, authority, host }).map(Some)
}

/// Follows the files, and tells how long the certificate lasts.
pub(crate) async fn keep_certificates(
    certificates: Arc<Certificates>,
    metrics: Arc<Metrics>,
    readiness: Arc<NodeReadiness>,
) {
    let mut has_failed = false;
    loop {
        metrics.access.certificate_expiry.set(certificates.expiry().map_or(0, Timestamp::as_second));
        readiness.set_certificate_fault(certificates.fault());
        tokio::time::sleep(READ_EVERY).await;
        let reading = Arc::clone(&certificates);
        let Ok(read) = spawn_blocking(move || reading.reload()).await else { continue };
        match &read {
            Ok(true) => tracing::info!("reloaded the TLS certificates"),
            // The first time somebody may be between two files.
            Err(error) if has_failed => {
                tracing::error!(%error, "the TLS certificates changed but cannot be used; keeping the previous ones");
            }
            Ok(false) | Err(_) => {}
        }
        has_failed = read.is_err();
    }
}
