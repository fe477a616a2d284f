//! Tests the recipient pages over plain TCP, with [`FakeHandlers`] in place of a node.

use std::net::SocketAddr;
use std::sync::Mutex;

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::access::ApiKey;
use baton_model::brand::Brand;
use baton_model::confirmation::Confirmation;
use baton_model::text_id::TopicId;
use baton_ports::callbacks::{CallbackReceiver, CallbackRequest, CallbackResponse};
use baton_ports::events::EventOutcome;
use baton_ports::inbox::{InboxCalls, InboxChange, InboxError};
use baton_ports::intake::{AnalyticsIntake, InvalidCall, PostedEvent};
use baton_ports::preferences::SignUpSubmission;
use baton_ports::preferences::{AppChange, AppPreferences};
use baton_ports::preferences::{LinkRecipient, PendingOptIn, PreferenceChange, TopicChoice, TopicPreferences};
use baton_ports::surveys::SubmissionOutcome;
use baton_ports::tracker::{TrackedTarget, TrackingService};
use baton_ports::webhooks::{SourceWebhooks, WebhookAuth, WebhookError, WebhookReceipt, WebhookRequest};
use futures::FutureExt;
use futures::future::BoxFuture;
use sha2::{Digest, Sha256};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::*;
use crate::{HttpServer, PublicHandlers};

/// Accepts the link `good`, and records the requested preference changes.
#[derive(Default)]
struct FakeHandlers {
    changes: Mutex<Vec<PreferenceChange>>,
    is_unavailable: Mutex<bool>,
}

impl FakeHandlers {
    fn choices_for(&self, link: &str) -> Result<TopicPreferences, PreferencesError> {
        if *self.is_unavailable.lock().unwrap() {
            let after = Duration::from_secs(7);
            return Err(PreferencesError::Unavailable { reason: "no leader".to_owned(), after });
        }
        let topic = |id: &str, name: &str, subscribed| TopicChoice {
            id: TopicId::new(id).unwrap(),
            name: name.to_owned(),
            description: "<script>alert(1)</script>".to_owned(),
            subscribed,
            since: None,
            languages: [].into(),
            channels: Vec::new(),
        };
        let wished = !self.changes.lock().unwrap().is_empty();
        let topics = vec![topic("a\"b", "Tea & <b>cake</b>", !wished), topic("news", "News", false)];
        if link == "good" {
            Ok(TopicPreferences { topic: topics[0].clone(), topics, recipient: LinkRecipient::default(), why: None })
        } else {
            Err(PreferencesError::InvalidLink)
        }
    }
}

impl PreferenceService for FakeHandlers {
    fn for_app(&self, _: String, _: Option<AppChange>) -> BoxFuture<'_, Result<AppPreferences, InboxError>> {
        Box::pin(async { Err(InboxError::Unavailable) })
    }

    fn sign_up_form(&self, _: &str) -> Option<(TopicChoice, Confirmation)> {
        None
    }

    fn sign_up(&self, _: SignUpSubmission) -> BoxFuture<'_, Result<(), PreferencesError>> {
        Box::pin(async { Err(PreferencesError::InvalidLink) })
    }

    fn view(&self, _: String) -> BoxFuture<'_, Result<Option<String>, PreferencesError>> {
        unreachable!("there are no emails here")
    }

    fn image(&self, _: String) -> BoxFuture<'_, Result<Option<Vec<u8>>, PreferencesError>> {
        Box::pin(async { Ok(None) })
    }

    fn read(&self, link: String) -> BoxFuture<'_, Result<TopicPreferences, PreferencesError>> {
        async move { self.choices_for(&link) }.boxed()
    }

    fn change(
        &self,
        link: String,
        change: PreferenceChange,
    ) -> BoxFuture<'_, Result<TopicPreferences, PreferencesError>> {
        self.choices_for(&link).is_ok().then(|| self.changes.lock().unwrap().push(change));
        async move { self.choices_for(&link) }.boxed()
    }

    fn opt_in(&self, _: String) -> BoxFuture<'_, Result<Option<PendingOptIn>, PreferencesError>> {
        unreachable!("there is no double opt-in here")
    }

    fn confirm(&self, _: String, _: String) -> BoxFuture<'_, Result<SubmissionOutcome, PreferencesError>> {
        unreachable!("there is no double opt-in here")
    }

    fn brand(&self) -> Arc<Brand> {
        Arc::default()
    }
}

impl SurveyService for FakeHandlers {
    fn read(&self, _: &str) -> Option<u8> {
        unreachable!("there is no survey here")
    }

    fn answer(&self, _: String, _: String) -> BoxFuture<'_, Result<SubmissionOutcome, PreferencesError>> {
        unreachable!("there is no survey here")
    }
}

impl TrackingService for FakeHandlers {
    fn follow(&self, _: &str, _: bool, _: &str) -> Option<TrackedTarget> {
        None
    }
}

impl InboxCalls for FakeHandlers {
    fn inbox(&self, _: String, _: InboxChange) -> BoxFuture<'_, Result<String, InboxError>> {
        unreachable!("these tests use no inbox")
    }
}

impl AnalyticsIntake for FakeHandlers {
    fn ingest(&self, _: Arc<ApiKey>, _: Vec<Result<PostedEvent, InvalidCall>>) -> BoxFuture<'_, Vec<EventOutcome>> {
        unreachable!("these tests use no key")
    }

    fn report_unknown_path(&self, _: &str) {}
}

impl SourceWebhooks for FakeHandlers {
    fn required_auth(&self, _: &str) -> Result<WebhookAuth, WebhookError> {
        Err(WebhookError::NoSource)
    }

    fn receive(&self, _: WebhookRequest) -> BoxFuture<'_, Result<WebhookReceipt, WebhookError>> {
        unreachable!("there is no source here")
    }
}

impl CallbackReceiver for FakeHandlers {
    fn serves(&self, _: &str) -> bool {
        false
    }

    fn receive(&self, _: CallbackRequest) -> BoxFuture<'_, Result<CallbackResponse, WebhookError>> {
        unreachable!("there is no provider here")
    }
}

fn start() -> (SocketAddr, Arc<FakeHandlers>) {
    let handlers = Arc::new(FakeHandlers::default());
    let preferences = Arc::clone(&handlers) as _;
    let intake = Arc::clone(&handlers) as _;
    let webhooks = Arc::clone(&handlers) as _;
    let public = PublicHandlers {
        url: None,
        path: "/mail".to_owned(),
        request_max: Duration::MAX,
        preferences,
        surveys: Arc::clone(&handlers) as _,
        tracker: Arc::clone(&handlers) as _,
        inboxes: Arc::clone(&handlers) as _,
        intake,
        webhooks,
        callbacks: Arc::clone(&handlers) as _,
    };
    let server = HttpServer::bind_public(([127, 0, 0, 1], 0).into(), crate::guard::tests::allow_all(), public).unwrap();
    let address = server.address();
    tokio::spawn(server.run(std::future::pending().boxed()));
    (address, handlers)
}

/// Returns the head and the body of the response. A request with a form is a POST.
async fn send_request(address: SocketAddr, path: &str, form: Option<&str>) -> (String, String) {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let (method, form) = form.map_or(("GET", ""), |form| ("POST", form));
    let head = format!("{method} {path} HTTP/1.1\r\nHost: shop\r\nConnection: close\r\nContent-Length: {}", form.len());
    let request = format!("{head}\r\nContent-Type: application/x-www-form-urlencoded\r\n\r\n{form}");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.to_lowercase(), body.to_owned())
}

#[tokio::test]
async fn only_a_post_changes_preferences() {
    let (at, handlers) = start();
    for path in ["/unsubscribe/good", "/mail/unsubscribe/good"] {
        let (head, page) = send_request(at, path, None).await;
        assert!(head.starts_with("http/1.1 200"), "{head}");
        assert!(page.contains("Unsubscribe from “Tea &amp; &lt;b&gt;cake&lt;/b&gt;”</button>"), "{page}");
        assert!(page.contains("value=\"a&quot;b\" checked>") && page.contains("value=\"news\">"), "{page}");
        assert!(!page.contains("<script") && !page.contains("<b>"), "user input is escaped: {page}");
    }
    assert_eq!(*handlers.changes.lock().unwrap(), []);

    let (head, text) = send_request(at, "/unsubscribe/good", Some("List-Unsubscribe=One-Click")).await;
    assert!(head.starts_with("http/1.1 200") && head.contains("content-type: text/plain"), "{head}");
    assert_eq!(text, "Unsubscribed from Tea & <b>cake</b>.\n");
    let (_, page) = send_request(at, "/unsubscribe/good", Some("shown=news&topic=news&wish=ticked")).await;
    assert!(page.contains("Your preferences have been saved</h1>"), "{page}");
    let chosen = PreferenceChange::Choose([(TopicId::new("news").unwrap(), true)].into());
    assert_eq!(*handlers.changes.lock().unwrap(), [PreferenceChange::OneClick, chosen]);
}

#[tokio::test]
async fn error_pages_say_what_to_do() {
    let (at, handlers) = start();
    let one_click = Some("List-Unsubscribe=One-Click");
    let large = format!("wish={}", "x".repeat(FORM_BYTES_MAX));
    let table = [
        ("/unsubscribe/bad", None, "404", "This link does not work"),
        ("/unsubscribe/bad", one_click, "404", "This link does not work"),
        ("/unsubscribe/", None, "404", "This link does not work"),
        ("/", None, "404", "This link does not work"),
        ("/unsubscribe/good", Some(""), "400", "could not process your request"),
        ("/unsubscribe/good", Some(&*large), "413", ""),
    ];
    for (path, form, status, expected) in table {
        let (head, body) = send_request(at, path, form).await;
        assert!(
            head.starts_with(&format!("http/1.1 {status}")) && body.contains(expected),
            "{path} {form:?}: {head} {body}"
        );
    }
    *handlers.is_unavailable.lock().unwrap() = true;
    for form in [None, one_click] {
        let (head, body) = send_request(at, "/unsubscribe/good", form).await;
        assert!(head.starts_with("http/1.1 503") && head.contains("retry-after: 7"), "{head}");
        assert!(body.contains("try again"), "{body}");
    }
    assert_eq!(*handlers.changes.lock().unwrap(), []);
}

#[tokio::test]
async fn responses_forbid_caching_framing_and_indexing() {
    let (at, _) = start();
    for path in ["/unsubscribe/good", "/unsubscribe/bad"] {
        let (head, page) = send_request(at, path, None).await;
        let wanted = [
            "default-src 'none'",
            "frame-ancestors 'none'",
            "referrer-policy: no-referrer",
            "cache-control: no-store",
            "x-robots-tag: noindex",
            "x-content-type-options: nosniff",
        ];
        for wanted in wanted {
            assert!(head.contains(wanted), "{path} lacks {wanted}: {head}");
        }
        assert!(!head.contains("set-cookie") && !head.contains("unsafe"), "{head}");
        let (_, style) = page.split_once("<style>").unwrap();
        let style = style.split_once("</style>").unwrap().0;
        let hash = BASE64_STANDARD.encode(Sha256::digest(style)).to_lowercase();
        assert!(
            head.contains(&format!("style-src 'sha256-{hash}'")),
            "the style is the one that browsers may use: {head}"
        );
    }
}
