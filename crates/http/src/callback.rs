//! The webhooks of providers, on the listener that the whole world may reach.
//!
//! | request | answer |
//! |---|---|
//! | `POST` or `GET /providers/NAME`, maybe with `/REF` | 200 once all that it tells is durable; 503 if it has to come again |
//!
//! A request proves itself as the provider's recipe says.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, Path, Request, State};
use axum::http::header::{AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use baton_net::Origin;
use baton_ports::callbacks::{CallbackReceiver, CallbackRequest, CallbackResponse};
use baton_ports::gatekeeper::Gatekeeper;
use baton_ports::public_paths::PROVIDERS;
use encoding_rs::{Encoding, UTF_8};

use crate::answer::Refused;
use crate::body::Budget;
use crate::guard::Caller;
use crate::webhook::{url_of, without_credentials};
use crate::write_key;

/// The largest request; a larger one is answered 400. Providers post inbound mail of up to 30 MB with its attachments. All requests
/// together stay within the [`Budget`].
const BODY_BYTES_MAX: usize = 32 << 20;

/// The most parts of a body that are not files; further ones are ignored. An inbound mail has some dozens.
const PARTS_MAX: usize = 1_000;

/// The most bytes of the part `charsets`, which names an encoding for each of the others. A larger one is ignored.
const CHARSETS_BYTES_MAX: usize = 64 << 10;

/// What the routes ask.
pub(crate) struct CallbackApi {
    gatekeeper: Arc<dyn Gatekeeper>,
    callbacks: Arc<dyn CallbackReceiver>,
    /// Under which the world reaches this listener.
    url: Option<String>,
    /// Of its own: a body is read before anybody knows whose it is.
    budget: Budget,
}

impl CallbackApi {
    /// `request_max` is the time for a body to arrive.
    pub(crate) fn new(
        gatekeeper: Arc<dyn Gatekeeper>,
        callbacks: Arc<dyn CallbackReceiver>,
        url: Option<String>,
        request_max: Duration,
    ) -> Self {
        Self { gatekeeper, callbacks, url, budget: Budget::new(request_max) }
    }

    /// The routes, with and without `path` before them: a proxy may leave it in requests or take it out.
    pub(crate) fn router(self, path: &str) -> Router {
        let mut router = Router::new();
        for before in crate::server::prefixes(path) {
            for after in ["", "/", "/{reference}"] {
                router = router.route(&format!("{before}{PROVIDERS}{{provider}}{after}"), post(take).get(take));
            }
        }
        router.with_state(Arc::new(self))
    }

    async fn take(
        &self,
        origin: &Origin,
        segments: Vec<String>,
        request: Request,
    ) -> Result<CallbackResponse, Refused> {
        let (head, body) = request.into_parts();
        let url = url_of(self.url.as_deref(), origin, &head, 1 + segments.len());
        let mut segments = segments.into_iter();
        let provider = segments.next().filter(|provider| self.callbacks.serves(provider)).ok_or(Refused::NoProvider)?;
        let mut held = self.budget.hold();
        let mut body = held.read(&head.headers, body, BODY_BYTES_MAX).await?.unpacked;
        let mut headers = without_credentials(&head.headers);
        if let Some(boundary) =
            headers.get("content-type").and_then(|media_type| multer::parse_boundary(media_type).ok())
        {
            let form = as_form(body, boundary).await;
            body = form.map_err(|error| Refused::Malformed(format!("the multipart body is invalid: {error}")))?;
            headers.insert("content-type".to_owned(), "application/x-www-form-urlencoded".to_owned());
        }
        let password = write_key::password(&head.headers).or_else(|| bearer_token(&head.headers));
        let receipt = self
            .callbacks
            .receive(CallbackRequest { provider, reference: segments.next(), url, headers, password, body })
            .await?;
        // It has earned its place at a full port.
        origin.admitted.get_or_init(|| None);
        Ok(receipt)
    }
}

async fn take(
    State(api): State<Arc<CallbackApi>>,
    ConnectInfo(Caller(origin)): ConnectInfo<Caller>,
    Path(segments): Path<Vec<String>>,
    request: Request,
) -> Response {
    match api.take(&origin, segments, request).await {
        Ok(CallbackResponse { content_type, body }) => (
            [(CONTENT_TYPE, content_type.as_str()), (CACHE_CONTROL, "no-store"), (X_CONTENT_TYPE_OPTIONS, "nosniff")],
            body,
        )
            .into_response(),
        Err(refused) => {
            let mut response = refused.tell(&*api.gatekeeper).await;
            // Amazon SNS shows its password only when it is asked.
            if response.status() == StatusCode::UNAUTHORIZED {
                response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"baton\""));
            }
            response
        }
    }
}

fn bearer_token(headers: &HeaderMap) -> Option<String> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.trim().split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim().to_owned())
}

/// The parts that are no files, in UTF-8. A part names its encoding in its own header, or, as in `SendGrid`'s inbound mail, the part
/// `charsets` names the encodings of all.
async fn as_form(body: Bytes, boundary: String) -> multer::Result<Bytes> {
    let mut parts = multer::Multipart::new(futures::stream::iter([Ok::<_, Infallible>(body)]), boundary);
    let mut fields = Vec::new();
    while fields.len() < PARTS_MAX
        && let Some(part) = parts.next_field().await?
    {
        if let Some(name) = part.name().filter(|_| part.file_name().is_none()).map(str::to_owned) {
            let charset = part.content_type().and_then(|media_type| media_type.get_param("charset"));
            let encoding = charset.and_then(|charset| Encoding::for_label(charset.as_str().as_bytes()));
            fields.push((name, encoding, part.bytes().await?));
        }
    }
    let charsets = fields.iter().find(|(name, _, json)| name == "charsets" && json.len() <= CHARSETS_BYTES_MAX);
    let charsets: BTreeMap<String, String> =
        charsets.and_then(|(.., json)| serde_json::from_slice(json).ok()).unwrap_or_default();
    let fields = fields.iter().map(|(name, encoding, bytes)| {
        let encoding = encoding.or_else(|| Encoding::for_label(charsets.get(name)?.as_bytes()));
        (name, encoding.unwrap_or(UTF_8).decode(bytes).0)
    });
    Ok(form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish().into())
}
