//! Tests certificates, listeners and dialers, with real TLS handshakes on loopback.

use std::fs;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_model::access::CallerTransport;
use futures::StreamExt;
use jiff::{SignedDuration, Timestamp};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::UnixTime;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::*;

const HOST: &str = "127.0.0.1";
const DAY: i64 = 86_400;

/// Longer than anything here takes on a busy machine.
const WAIT_MAX: Duration = Duration::from_secs(30);

fn now() -> Timestamp {
    Timestamp::from_second(UnixTime::now().as_secs().cast_signed()).unwrap()
}

fn new_ca() -> IssuedCertificate {
    CertificateAuthority::create(now(), SignedDuration::from_secs(9 * DAY)).unwrap()
}

fn issue(by: &IssuedCertificate, host: &str, seconds: i64) -> IssuedCertificate {
    CertificateAuthority::from_key(&by.key)
        .unwrap()
        .issue(&[host.to_owned()], now(), SignedDuration::from_secs(seconds))
        .unwrap()
}

fn files(directory: &TempDir, certificate: &str, key: &str, authority: &str) -> CertificateFiles {
    let [certificate, key, authority] =
        [("node.pem", certificate), ("node.key", key), ("ca.pem", authority)].map(|(name, text)| {
            let path = directory.path().join(name);
            fs::write(&path, text).unwrap();
            path
        });
    CertificateFiles { certificate, key, ca: authority, host: Some(HOST.to_owned()) }
}

fn node(own: &IssuedCertificate, trusted: &str) -> Arc<NodeCertificates> {
    NodeCertificates::load(files(&TempDir::new().unwrap(), &own.certificate, &own.key, trusted)).unwrap()
}

/// Starts a peer port that echoes each `a` and disconnects on any other byte. Also returns the reasons for which the
/// listener has closed connections.
fn start_echo_server(
    certificates: Option<Arc<NodeCertificates>>,
    connections_max: usize,
) -> (SocketAddr, Arc<Mutex<Vec<&'static str>>>) {
    let counted = Arc::new(Mutex::new(Vec::new()));
    let counter = Arc::clone(&counted);
    let count = Arc::new(move |reason| counter.lock().unwrap().push(reason));
    let listening = ListenerConfig {
        certificates,
        protocol: PortProtocol::Peer,
        connections_max,
        handshake_timeout: 2 * WAIT_MAX,
        count_closed: count,
    };
    let (incoming, address) = listening.bind(([127, 0, 0, 1], 0).into()).unwrap();
    tokio::spawn(incoming.for_each_concurrent(None, |mut connection| async move {
        while matches!(connection.read_u8().await, Ok(b'a')) && connection.write_u8(b'a').await.is_ok() {}
    }));
    (address, counted)
}

fn peer(certificates: &Arc<NodeCertificates>, advertised: &str) -> Dialer {
    let tls = PeerTls { certificates: Arc::clone(certificates), is_required: Arc::new(AtomicBool::new(false)) };
    Dialer::Peer(tls, format!("{advertised}:1"))
}

async fn connect_and_echo(dialer: Dialer, address: SocketAddr) -> Result<CheckedConnection, String> {
    let talked = async {
        let mut connection = dialer.dial(&address.to_string()).await?;
        connection.write_u8(b'a').await?;
        connection.read_u8().await.map(|_| connection)
    };
    talked.await.map_err(|error| error.to_string())
}

async fn assert_closed(mut connection: CheckedConnection) {
    timeout(WAIT_MAX, connection.read_u8()).await.expect("the connection closes in time").unwrap_err();
}

#[test]
fn files_that_no_node_would_accept_are_refused_with_the_cause() {
    let ours = new_ca();
    let directory = TempDir::new().unwrap();
    let good = || issue(&ours, HOST, DAY);
    for (own, expected) in [
        (issue(&new_ca(), HOST, DAY), "not signed by a trusted CA"),
        (issue(&ours, HOST, -60), "expired at"),
        (issue(&ours, "other.example", DAY), "not valid for name"),
        (IssuedCertificate { key: good().key, ..good() }, "does not match the private key"),
        (IssuedCertificate { key: String::new(), ..good() }, "node.key: contains no private key"),
        (
            IssuedCertificate { certificate: good().certificate[..100].to_owned(), ..good() },
            "node.pem: contains no complete certificate",
        ),
    ] {
        let error =
            NodeCertificates::load(files(&directory, &own.certificate, &own.key, &ours.certificate)).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn files_tolerate_editor_artefacts_and_reload_as_a_set() {
    let ours = new_ca();
    let directory = TempDir::new().unwrap();
    let saved = |text: &str| format!("\u{feff}{}", text.trim().replace('\n', "\r\n"));
    let old = issue(&ours, HOST, DAY);
    let new = issue(&ours, HOST, 3 * DAY);
    let joined = [new_ca().certificate.trim(), &ours.certificate].concat();
    let files = files(&directory, &saved(&old.certificate), &saved(&old.key), &saved(&joined));
    let certificates = NodeCertificates::load(files.clone()).unwrap();
    let days_left = || (certificates.expiry().unwrap().as_second() - now().as_second() + DAY / 2) / DAY;
    assert_eq!((certificates.reload(), days_left()), (Ok(false), 1));
    fs::write(&files.key, new.key).unwrap();
    assert_eq!((certificates.reload().ok(), days_left(), certificates.generation()), (None, 1, 0));
    fs::write(&files.certificate, new.certificate).unwrap();
    assert_eq!((certificates.reload(), days_left(), certificates.generation()), (Ok(true), 3, 1));
}

#[test]
fn a_chain_expires_with_its_first_certificate_to_do_so() {
    let certificate = |name: &str, year| {
        let mut params = CertificateParams::new([HOST.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = if name == "node" { IsCa::NoCa } else { IsCa::Ca(BasicConstraints::Unconstrained) };
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        params
    };
    let new_key = || KeyPair::generate().unwrap();
    for (node_year, intermediate_year, root_year) in [(2100, 2101, 2200), (2101, 2100, 2200), (2101, 2101, 2100)] {
        let root = CertifiedIssuer::self_signed(certificate("root", root_year), new_key()).unwrap();
        let middle = CertifiedIssuer::signed_by(certificate("middle", intermediate_year), new_key(), &root).unwrap();
        let key = new_key();
        let leaf = certificate("node", node_year).signed_by(&key, &middle).unwrap();
        let own = IssuedCertificate { certificate: leaf.pem() + &middle.pem(), key: key.serialize_pem() };
        let unused = CertifiedIssuer::self_signed(certificate("unused", 2050), new_key()).unwrap();
        assert_eq!(node(&own, &(unused.pem() + &root.pem())).expiry(), "2100-01-01T00:00:00Z".parse().ok());
    }
}

#[tokio::test]
async fn a_port_accepts_plain_text_and_trusted_nodes_only() {
    let ours = new_ca();
    let theirs = new_ca();
    let own = node(&issue(&ours, HOST, DAY), &ours.certificate);
    let (address, _) = start_echo_server(Some(Arc::clone(&own)), 9);
    assert_eq!(connect_and_echo(Dialer::Plain, address).await.unwrap().origin().transport, CallerTransport::Plain);
    assert_eq!(connect_and_echo(peer(&own, HOST), address).await.unwrap().origin().transport, CallerTransport::Tls);
    assert!(connect_and_echo(peer(&own, "other.example"), address).await.err().unwrap().contains("not valid for name"));
    let foreign = node(&issue(&theirs, HOST, DAY), &[ours.certificate, theirs.certificate].concat());
    assert!(connect_and_echo(peer(&foreign, HOST), address).await.is_err());
}

#[tokio::test]
async fn an_expired_certificate_closes_connections_in_both_directions() {
    let ours = new_ca();
    let [lasting, ending] = [DAY, 4].map(|seconds| node(&issue(&ours, HOST, seconds), &ours.certificate));
    let at_lasting = start_echo_server(Some(Arc::clone(&lasting)), 9).0;
    let at_ending = start_echo_server(Some(Arc::clone(&ending)), 9).0;
    // A caller that does not hang up by itself.
    let calls = connect_and_echo(Dialer::Tls(TrustedCas(ending.client())), at_lasting).await.unwrap();
    let is_called = connect_and_echo(peer(&lasting, HOST), at_ending).await.unwrap();
    tokio::join!(assert_closed(calls), assert_closed(is_called));
    assert_eq!(lasting.generation(), 1, "callers were signalled to reconnect before the close");
    assert!(connect_and_echo(peer(&ending, HOST), at_lasting).await.is_err());
    assert!(connect_and_echo(peer(&lasting, HOST), at_ending).await.err().unwrap().contains("expired at"));
}

#[tokio::test]
async fn a_node_with_an_expired_certificate_closes_its_older_connections() {
    let ours = new_ca();
    let directory = TempDir::new().unwrap();
    let put = |own: IssuedCertificate| files(&directory, &own.certificate, &own.key, &ours.certificate);
    let caller = NodeCertificates::load(put(issue(&ours, HOST, DAY))).unwrap();
    let (address, _) = start_echo_server(Some(node(&issue(&ours, HOST, DAY), &ours.certificate)), 9);
    let connection = connect_and_echo(peer(&caller, HOST), address).await.unwrap();
    put(issue(&ours, HOST, 3));
    caller.reload().unwrap();
    assert_closed(connection).await;
}

#[tokio::test]
async fn a_node_without_tls_is_called_in_plain_text_until_the_cluster_is_secured() {
    let ours = new_ca();
    let (address, _) = start_echo_server(None, 9);
    let tls = PeerTls { certificates: node(&issue(&ours, HOST, DAY), &ours.certificate), is_required: Arc::default() };
    let dialer = Dialer::Peer(tls.clone(), address.to_string());
    let plain = connect_and_echo(dialer.clone(), address).await.unwrap();
    tls.is_required.store(true, Ordering::Relaxed);
    assert_closed(plain).await;
    assert!(connect_and_echo(dialer, address).await.err().unwrap().contains("did not respond with TLS"));
}

#[tokio::test]
async fn a_full_port_evicts_unadmitted_connections() {
    let (address, counted) = start_echo_server(None, 1);
    let stranger = connect_and_echo(Dialer::Plain, address).await.unwrap();
    let surplus = connect_and_echo(Dialer::Plain, address).await.unwrap();
    let (other, slow) = start_echo_server(None, 1);
    let silent = Dialer::Plain.dial(&other.to_string()).await.unwrap();
    tokio::join!(assert_closed(silent), assert_closed(stranger), assert_closed(surplus));
    assert_eq!(*slow.lock().unwrap(), ["slow"]);
    assert_eq!(*counted.lock().unwrap(), ["connections"; 2]);
}

#[tokio::test]
async fn only_a_stale_socket_is_replaced() {
    let directory = TempDir::new().unwrap();
    let path = directory.path().join("admin.sock");
    drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
    let mut incoming = listen_on_socket(&path).unwrap();
    assert!(listen_on_socket(&path).is_err());
    assert_eq!(incoming.next().await.unwrap().origin().transport, CallerTransport::Socket);
    drop(incoming);
    assert!(!path.exists());
}

#[test]
fn only_a_loopback_address_is_local() {
    for (address, is_local) in [("127.0.0.2", true), ("::1", true), ("::ffff:127.0.0.1", true), ("10.0.0.1", false)] {
        let transport = listener::unencrypted_transport(address.parse().unwrap());
        assert_eq!(transport, if is_local { CallerTransport::Local } else { CallerTransport::Plain }, "{address}");
    }
}
