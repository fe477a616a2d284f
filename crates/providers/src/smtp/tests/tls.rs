//! Tests of `SmtpProvider` against a relay that speaks TLS.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpListener;

use baton_net::{CertificateAuthority, IssuedCertificate};
use jiff::SignedDuration;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::*;

/// Reads a command or an email for each reply, and returns all that it has read.
fn converse(stream: impl Read + Write, greeting: &str, replies: &[&str]) -> io::Result<String> {
    let mut stream = BufReader::new(stream);
    let mut read = String::new();
    stream.get_mut().write_all(greeting.as_bytes())?;
    for reply in replies {
        stream.get_mut().flush()?;
        let end = if read.ends_with("DATA\r\n") { "\r\n.\r\n" } else { "\r\n" };
        while stream.read_line(&mut read)? > 0 && !read.ends_with(end) {}
        stream.get_mut().write_all(format!("{reply}\r\n").as_bytes())?;
    }
    stream.get_mut().flush()?;
    Ok(read)
}

/// Serves one connection, and returns what it has received through TLS.
fn serve(listener: &TcpListener, security: SmtpTlsMode, issued: &IssuedCertificate) -> io::Result<String> {
    let chain = vec![CertificateDer::from_pem_slice(issued.certificate.as_bytes()).unwrap()];
    let key = PrivateKeyDer::from_pem_slice(issued.key.as_bytes()).unwrap();
    #[expect(deprecated, reason = "ring is the only provider that Baton is built with")]
    let builder = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let tls = ServerConnection::new(Arc::new(builder.with_single_cert(chain, key).unwrap())).unwrap();
    let (stream, _) = listener.accept()?;
    let mut greeting = "220 hi\r\n";
    if security == SmtpTlsMode::StartTls {
        // The last line is not encrypted, and must not count as the reply to a later command.
        converse(&stream, greeting, &["250-relay\r\n250 STARTTLS", "220 go\r\n554 injected"])?;
        greeting = "";
    }
    let replies = ["250-relay\r\n250 AUTH PLAIN", "235 ok", "250 ok", "250 ok", "354 go", "250 queued"];
    converse(StreamOwned::new(tls, stream), greeting, &replies)
}

#[tokio::test]
async fn the_login_and_the_email_reach_only_a_relay_with_a_trusted_certificate_for_its_name() {
    let authority = CertificateAuthority::create_for_cluster().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("ca.pem");
    std::fs::write(&file, &authority.certificate).unwrap();
    let authority = CertificateAuthority::from_key(&authority.key).unwrap();
    let table = [("127.0.0.1", true, "accepted"), ("127.0.0.1", false, "retry"), ("other.example", true, "retry")];
    for security in [SmtpTlsMode::Tls, SmtpTlsMode::StartTls] {
        for (name, is_trusted, expected) in table {
            let delivery = testing::email(1, 1);
            let issued = authority.issue(&[name.to_owned()], delivery.attempted_at, SignedDuration::from_hours(1));
            let listener = TcpListener::bind(LOOPBACK).unwrap();
            let config = SmtpConfig {
                security,
                credentials: Some(MailLogin::with_password("user", Secret::new("hunter2!"))),
                ca: is_trusted.then(|| file.clone()),
                timeout: Duration::from_secs(30),
                ..config(listener.local_addr().unwrap())
            };
            let relay = tokio::task::spawn_blocking(move || serve(&listener, security, &issued.unwrap()));
            let outcome = SmtpProvider::new(config).unwrap().deliver(delivery).await;
            assert_eq!(outcome.name(), expected, "{security:?} {name}: {outcome:?}");
            let received = relay.await.unwrap().unwrap_or_default();
            for part in ["AUTH PLAIN", "\r\n..leading dot\r\n"] {
                assert_eq!(received.contains(part), expected == "accepted", "{security:?} {name}: {received}");
            }
        }
    }
}
