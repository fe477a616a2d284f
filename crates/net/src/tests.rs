//! Real handshakes on loopback.

use std::fs;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_model::access::CallerTransport;
use futures::StreamExt;
use jiff::{SignedDuration, Timestamp};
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

fn authority() -> Issued {
    Authority::create(now(), SignedDuration::from_secs(9 * DAY)).unwrap()
}

fn issue(by: &Issued, host: &str, seconds: i64) -> Issued {
    Authority::of(&by.key).unwrap().issue(&[host.to_owned()], now(), SignedDuration::from_secs(seconds)).unwrap()
}

fn files(folder: &TempDir, certificate: &str, key: &str, authority: &str) -> CertificateFiles {
    let [certificate, key, authority] =
        [("node.pem", certificate), ("node.key", key), ("ca.pem", authority)].map(|(name, text)| {
            let path = folder.path().join(name);
            fs::write(&path, text).unwrap();
            path
        });
    CertificateFiles { certificate, key, authority, host: Some(HOST.to_owned()) }
}

fn node(own: &Issued, trusted: &str) -> Arc<Certificates> {
    Certificates::load(files(&TempDir::new().unwrap(), &own.certificate, &own.key, trusted)).unwrap()
}

/// A peer port that repeats each `a` and hangs up on anything else, and what it has counted.
fn echo(
    certificates: Option<Arc<Certificates>>,
    connections_max: usize,
) -> (SocketAddr, Arc<Mutex<Vec<&'static str>>>) {
    let counted = Arc::new(Mutex::new(Vec::new()));
    let counter = Arc::clone(&counted);
    let count = Arc::new(move |reason| counter.lock().unwrap().push(reason));
    let listening =
        Listening { certificates, protocol: Protocol::Peer, connections_max, greeting_max: 2 * WAIT_MAX, count };
    let (incoming, address) = listening.on(([127, 0, 0, 1], 0).into()).unwrap();
    tokio::spawn(incoming.for_each_concurrent(None, |mut connection| async move {
        while matches!(connection.read_u8().await, Ok(b'a')) && connection.write_u8(b'a').await.is_ok() {}
    }));
    (address, counted)
}

fn peer(certificates: &Arc<Certificates>, advertised: &str) -> Dialer {
    let tls = PeerTls { certificates: Arc::clone(certificates), is_required: Arc::new(AtomicBool::new(false)) };
    Dialer::Peer(tls, format!("{advertised}:1"))
}

async fn talk(dialer: Dialer, address: SocketAddr) -> Result<Connection, String> {
    let talked = async {
        let mut connection = dialer.dial(&address.to_string()).await?;
        connection.write_u8(b'a').await?;
        connection.read_u8().await.map(|_| connection)
    };
    talked.await.map_err(|error| error.to_string())
}

async fn ends(mut connection: Connection) {
    timeout(WAIT_MAX, connection.read_u8()).await.expect("it ends").unwrap_err();
}

#[test]
fn files_that_no_node_would_accept_are_refused_with_the_cause() {
    let ours = authority();
    let folder = TempDir::new().unwrap();
    let good = || issue(&ours, HOST, DAY);
    for (own, expected) in [
        (issue(&authority(), HOST, DAY), "not signed by a trusted CA"),
        (issue(&ours, HOST, -60), "expired at"),
        (issue(&ours, "other.example", DAY), "not valid for name"),
        (Issued { key: good().key, ..good() }, "does not match the private key"),
        (Issued { key: String::new(), ..good() }, "node.key: contains no private key"),
        (
            Issued { certificate: good().certificate[..100].to_owned(), ..good() },
            "node.pem: contains no complete certificate",
        ),
    ] {
        let error = Certificates::load(files(&folder, &own.certificate, &own.key, &ours.certificate)).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn files_are_read_as_editors_save_them_and_count_as_a_whole() {
    let ours = authority();
    let folder = TempDir::new().unwrap();
    let saved = |text: &str| format!("\u{feff}{}", text.trim().replace('\n', "\r\n"));
    let old = issue(&ours, HOST, DAY);
    let new = issue(&ours, HOST, 3 * DAY);
    let joined = [authority().certificate.trim(), &ours.certificate].concat();
    let files = files(&folder, &saved(&old.certificate), &saved(&old.key), &saved(&joined));
    let certificates = Certificates::load(files.clone()).unwrap();
    let days_left = || (certificates.expiry().unwrap().as_second() - now().as_second() + DAY / 2) / DAY;
    assert_eq!((certificates.reload(), days_left()), (Ok(false), 1));
    fs::write(&files.key, new.key).unwrap();
    assert_eq!((certificates.reload().ok(), days_left(), certificates.generation()), (None, 1, 0));
    fs::write(&files.certificate, new.certificate).unwrap();
    assert_eq!((certificates.reload(), days_left(), certificates.generation()), (Ok(true), 3, 1));
}

#[tokio::test]
async fn a_port_takes_plain_text_and_its_own_nodes_and_no_foreign_ones() {
    let ours = authority();
    let theirs = authority();
    let own = node(&issue(&ours, HOST, DAY), &ours.certificate);
    let (address, _) = echo(Some(Arc::clone(&own)), 9);
    assert_eq!(talk(Dialer::Plain, address).await.unwrap().origin().transport, CallerTransport::Plain);
    assert_eq!(talk(peer(&own, HOST), address).await.unwrap().origin().transport, CallerTransport::Tls);
    assert!(talk(peer(&own, "other.example"), address).await.err().unwrap().contains("not valid for name"));
    let foreign = node(&issue(&theirs, HOST, DAY), &[ours.certificate, theirs.certificate].concat());
    assert!(talk(peer(&foreign, HOST), address).await.is_err());
}

#[tokio::test]
async fn the_end_of_a_certificate_ends_its_connections_in_both_directions() {
    let ours = authority();
    let [lasting, ending] = [DAY, 4].map(|seconds| node(&issue(&ours, HOST, seconds), &ours.certificate));
    let at_lasting = echo(Some(Arc::clone(&lasting)), 9).0;
    let at_ending = echo(Some(Arc::clone(&ending)), 9).0;
    // A caller that does not hang up by itself.
    let calls = talk(Dialer::Tls(Trust(ending.client())), at_lasting).await.unwrap();
    let is_called = talk(peer(&lasting, HOST), at_ending).await.unwrap();
    tokio::join!(ends(calls), ends(is_called));
    assert_eq!(lasting.generation(), 1, "calls were told to leave before");
    assert!(talk(peer(&ending, HOST), at_lasting).await.is_err());
    assert!(talk(peer(&lasting, HOST), at_ending).await.err().unwrap().contains("expired at"));
}

#[tokio::test]
async fn a_node_whose_certificate_has_ended_leaves_the_connections_of_its_earlier_one() {
    let ours = authority();
    let folder = TempDir::new().unwrap();
    let put = |own: Issued| files(&folder, &own.certificate, &own.key, &ours.certificate);
    let caller = Certificates::load(put(issue(&ours, HOST, DAY))).unwrap();
    let (address, _) = echo(Some(node(&issue(&ours, HOST, DAY), &ours.certificate)), 9);
    let connection = talk(peer(&caller, HOST), address).await.unwrap();
    put(issue(&ours, HOST, 3));
    caller.reload().unwrap();
    ends(connection).await;
}

#[tokio::test]
async fn a_node_without_tls_is_called_in_plain_text_until_the_cluster_is_closed() {
    let ours = authority();
    let (address, _) = echo(None, 9);
    let tls = PeerTls { certificates: node(&issue(&ours, HOST, DAY), &ours.certificate), is_required: Arc::default() };
    let dialer = Dialer::Peer(tls.clone(), address.to_string());
    let plain = talk(dialer.clone(), address).await.unwrap();
    tls.is_required.store(true, Ordering::Relaxed);
    ends(plain).await;
    assert!(talk(dialer, address).await.err().unwrap().contains("did not respond with TLS"));
}

#[tokio::test]
async fn those_who_only_hold_a_place_lose_it() {
    let (address, counted) = echo(None, 1);
    let stranger = talk(Dialer::Plain, address).await.unwrap();
    let surplus = talk(Dialer::Plain, address).await.unwrap();
    let (other, slow) = echo(None, 1);
    let silent = Dialer::Plain.dial(&other.to_string()).await.unwrap();
    tokio::join!(ends(silent), ends(stranger), ends(surplus));
    assert_eq!(*slow.lock().unwrap(), ["slow"]);
    assert_eq!(*counted.lock().unwrap(), ["connections"; 2]);
}

#[tokio::test]
async fn a_socket_replaces_a_dead_one_and_no_live_one() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("admin.sock");
    drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
    let mut incoming = listen_on_socket(&path).unwrap();
    assert!(listen_on_socket(&path).is_err());
    assert_eq!(incoming.next().await.unwrap().origin().transport, CallerTransport::Socket);
    drop(incoming);
    assert!(!path.exists());
}
