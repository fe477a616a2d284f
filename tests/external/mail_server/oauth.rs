//! Dovecot accepts Baton's OAuth login for SMTP and IMAP, also after a token has expired. It checks each token at the
//! authorisation server that has issued it, which the test provides.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_local_cluster::ReservedPort;
use baton_model::ids::{Epoch, SendId};
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_net::TrustedCas;
use baton_ports::channel::{DeliveryAttempt, EmailMessage, Provider, ProviderOutcome, RenderedMessage};
use baton_providers::Secret;
use baton_providers::imap::{ImapError, ImapMailbox};
use baton_providers::mail_login::{MailLogin, MailOAuthConfig};
use baton_providers::sink::SmtpSink;
use baton_providers::smtp::{SmtpConfig, SmtpProvider, SmtpTlsMode};
use serde_json::json;
use tests::binary::baton;
use tests::fake_http::{FakeHttpServer, FakeResponse, RecordedRequest};
use tests::waiting::now;
use tokio::process::{Child, Command};

use super::dovecot;
use crate::Skipped;

const USER: &str = "shop@shop.example";

/// The name needs encoding.
const FOLDER: &str = "Rückläufer & Co";

pub(crate) async fn it_is_accepted() -> Result<String, Skipped> {
    let servers = OAuthServers::start().await?;
    let login = servers.login(USER);
    let mailbox = servers.mailbox(&login);
    assert_eq!(send(&servers.relay(&login)).await.name(), "accepted");
    mailbox.connect(now()).await.unwrap().examine(now()).await.unwrap();
    assert_eq!(servers.expire_tokens(), 1, "both logins have used one token");

    // The token expires earlier than Baton was told, so Dovecot refuses it.
    assert_eq!(send(&servers.relay(&login)).await.name(), "accepted");
    assert_eq!(servers.expire_tokens(), 2);
    mailbox.connect(now()).await.unwrap().examine(now()).await.unwrap();
    assert_eq!(servers.expire_tokens(), 3);

    // Each token expires as announced, while its connection is open.
    servers.tokens.lock().unwrap().expires_in = 0;
    let relay = servers.relay(&login);
    let mut session = mailbox.connect(now()).await.unwrap();
    for issued in [6, 8] {
        assert_eq!(send(&relay).await.name(), "accepted");
        session.examine(now()).await.unwrap();
        assert_eq!(servers.expire_tokens(), issued);
    }

    let other = servers.login("other@shop.example");
    let refused = send(&servers.relay(&other)).await;
    assert!(refused.name() == "our_fault" && refused.reason().contains("may send as `user`"), "{refused:?}");
    assert!(matches!(servers.mailbox(&other).connect(now()).await, Err(ImapError::TokenRefused(_))));
    assert_eq!(servers.sink.receipts().attempts(), 4);

    servers.check_provider_test().await;
    Ok("Dovecot accepted SMTP and IMAP logins before and after their tokens expired".to_owned())
}

async fn send(relay: &SmtpProvider) -> ProviderOutcome {
    let email = EmailMessage {
        from: None,
        reply_to: None,
        to: "ada@example.org".to_owned(),
        unsubscribe: None,
        subject: "Your tea".to_owned(),
        text: Some("It is on its way.".to_owned()),
        html: None,
        extras: Box::default(),
    };
    let delivery = DeliveryAttempt {
        send_id: SendId(1),
        epoch: Epoch(1),
        attempt: 1,
        customer_id: "ada".parse().unwrap(),
        journey: None,
        channel: "email".parse().unwrap(),
        category: Category::Transactional,
        device: None,
        tracking: None,
        attempted_at: now(),
        deadline: None,
        message: RenderedMessage::Email(email),
        sensitive: SensitiveValues::default(),
    };
    relay.deliver(delivery).await
}

/// The state of the authorisation server. A token is its number, from 1.
struct IssuedTokens {
    issued: u32,
    expired: u32,
    expires_in: u32,
}

impl IssuedTokens {
    fn respond(&mut self, request: &RecordedRequest) -> FakeResponse {
        let body = if request.line == "POST /token" {
            self.issued += 1;
            json!({"access_token": self.issued.to_string(), "expires_in": self.expires_in})
        } else {
            // Token introspection (RFC 7662).
            let token = form_urlencoded::parse(&request.body).find(|(name, _)| name == "token").unwrap().1;
            json!({"active": token.parse::<u32>().unwrap() > self.expired, "username": USER})
        };
        FakeResponse { status: 200, body: body.to_string(), ..FakeResponse::default() }
    }
}

struct OAuthServers {
    _dovecot: Child,
    directory: tempfile::TempDir,
    imap: ReservedPort,
    smtp: ReservedPort,
    sink: SmtpSink,
    authority: FakeHttpServer,
    tokens: Arc<Mutex<IssuedTokens>>,
}

impl OAuthServers {
    async fn start() -> Result<Self, Skipped> {
        if !["imap", "submission"].iter().all(|name| Path::new("/usr/lib/dovecot").join(name).exists()) {
            return Err(Skipped(
                "there is no Dovecot here: apt-get install dovecot-imapd dovecot-submissiond".to_owned(),
            ));
        }
        if Command::new("id").arg("-u").output().await.unwrap().stdout != b"0\n" {
            return Err(Skipped("only root can start Dovecot with its own users".to_owned()));
        }
        let tokens = Arc::new(Mutex::new(IssuedTokens { issued: 0, expired: 0, expires_in: 3_600 }));
        let shared = Arc::clone(&tokens);
        let authority = FakeHttpServer::start(move |request| shared.lock().unwrap().respond(&request)).await;
        let sink = SmtpSink::start(([127, 0, 0, 1], 0).into()).await.unwrap();
        let imap = ReservedPort::reserve().unwrap();
        let smtp = ReservedPort::reserve().unwrap();
        let directory = dovecot::issue_certificates();
        let path = |name: &str| directory.path().join(name);
        let config = include_str!("dovecot-oauth.conf")
            .replace("IMAP_PORT", &imap.address().port().to_string())
            .replace("SMTP_PORT", &smtp.address().port().to_string())
            .replace("SINK_PORT", &sink.address().port().to_string())
            .replace("FOLDER", &directory.path().display().to_string());
        let introspection = format!(
            "introspection_mode = post\nintrospection_url = {}/introspect\nusername_attribute = username\n\
             active_attribute = active\nactive_value = true\n",
            authority.origin()
        );
        std::fs::write(path("dovecot.conf"), config).unwrap();
        std::fs::write(path("oauth2.conf"), introspection).unwrap();
        std::fs::create_dir(path("mailbox")).unwrap();
        for (name, mode) in [("oauth2.conf", 0o644), ("mailbox", 0o777)] {
            std::fs::set_permissions(path(name), PermissionsExt::from_mode(mode)).unwrap();
        }
        let dovecot = dovecot::start(&path("dovecot.conf"), imap.address()).await;
        Ok(Self { _dovecot: dovecot, directory, imap, smtp, sink, authority, tokens })
    }

    /// Lets all tokens expire, and returns how many have been issued.
    fn expire_tokens(&self) -> u32 {
        let mut tokens = self.tokens.lock().unwrap();
        tokens.expired = tokens.issued;
        tokens.issued
    }

    fn login(&self, user: &str) -> MailLogin {
        let config = MailOAuthConfig {
            token_url: Some(&format!("{}/token", self.authority.origin())),
            client_id: Some("baton"),
            client_secret: Some(&Secret::new("tea-time")),
            ..MailOAuthConfig::default()
        };
        MailLogin::with_oauth(user, config).unwrap()
    }

    /// Returns a provider that has no connection yet.
    fn relay(&self, login: &MailLogin) -> SmtpProvider {
        let config = SmtpConfig {
            name: "relay".to_owned(),
            host: "127.0.0.1".to_owned(),
            port: self.smtp.address().port(),
            security: SmtpTlsMode::StartTls,
            credentials: Some(login.clone()),
            from: USER.to_owned(),
            hello_name: Some("node-1.shop.example".to_owned()),
            return_path: None,
            ca: Some(self.directory.path().join("ca.pem")),
            connect_timeout: Duration::from_secs(30),
            timeout: Duration::from_secs(30),
        };
        SmtpProvider::new(config).unwrap()
    }

    fn mailbox(&self, login: &MailLogin) -> ImapMailbox {
        ImapMailbox {
            host: "127.0.0.1".to_owned(),
            port: self.imap.address().port(),
            login: login.clone(),
            folder: FOLDER.to_owned(),
            cas: TrustedCas::from_system_and_file(&self.directory.path().join("ca.pem")).unwrap(),
        }
    }

    /// The configuration keys lead to the same logins.
    async fn check_provider_test(&self) {
        let directory = self.directory.path();
        let settings = format!(
            "[delivery.providers.relay]
             type = 'smtp'
             host = '127.0.0.1'
             port = {}
             from = '{USER}'
             user = '{USER}'
             ca = '{place}/ca.pem'
             oauth_token_url = '{}/token'
             oauth_client_id = 'baton'
             oauth_client_secret_file = '{place}/secret'
             imap_host = '127.0.0.1'
             imap_port = {}
             imap_folder = '{FOLDER}'",
            self.smtp.address().port(),
            self.authority.origin(),
            self.imap.address().port(),
            place = directory.display(),
        );
        std::fs::write(directory.join("secret"), "tea-time\n").unwrap();
        std::fs::write(directory.join("baton.toml"), settings).unwrap();
        let arguments = ["provider", "test", "relay", "--to", "ada@example.org", "--config"];
        let output = Command::new(baton()).args(arguments).arg(directory.join("baton.toml")).output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stdout).contains("can be read"), "{output:?}");
        assert_eq!(self.sink.receipts().attempts(), 5);
    }
}
