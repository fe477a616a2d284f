//! The webhooks of providers, on the public listener.
//!
//! `POST` or `GET /providers/NAME`, optionally followed by `/REF`, responds with 200 once everything that it reports is
//! durable, or with 503 if it must be retried. The provider's recipe defines how a request is authenticated. For an
//! SMTP provider, the body is a raw email.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, Path, Request, State};
use axum::http::header::{AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use baton_net::ConnectionOrigin;
use baton_ports::callbacks::{CallbackReceiver, CallbackRequest, CallbackResponse};
use baton_ports::gatekeeper::Gatekeeper;
use baton_ports::public_paths::PROVIDERS;
use encoding_rs::{Encoding, UTF_8};

use crate::body::BodyBudget;
use crate::guard::CallerOrigin;
use crate::response::IngressError;
use crate::webhook::{url_of, without_credentials};
use crate::write_key;

/// The largest request body. A larger one gets 400. Providers post inbound emails of up to 30 MB with attachments. All
/// requests together stay within the [`BodyBudget`].
const BODY_BYTES_MAX: usize = 32 << 20;

/// The most parts of a multipart body. Further ones are ignored. An inbound email has a few dozen.
const PARTS_MAX: usize = 1_000;

/// The most bytes of the part `charsets`, which names an encoding for each of the others. A larger one is ignored.
const CHARSETS_BYTES_MAX: usize = 64 << 10;

/// The state of the routes.
pub(crate) struct CallbackApi {
    gatekeeper: Arc<dyn Gatekeeper>,
    callbacks: Arc<dyn CallbackReceiver>,
    /// The public URL of this listener.
    url: Option<String>,
    /// A separate budget, because a body is read before its sender is authenticated.
    budget: BodyBudget,
}

impl CallbackApi {
    pub(crate) fn new(
        gatekeeper: Arc<dyn Gatekeeper>,
        callbacks: Arc<dyn CallbackReceiver>,
        url: Option<String>,
        budget: BodyBudget,
    ) -> Self {
        Self { gatekeeper, callbacks, url, budget }
    }

    /// Returns the routes, both with and without the prefix `path`, because a proxy may keep or strip it.
    pub(crate) fn router(self, path: &str) -> Router {
        let mut router = Router::new();
        for before in crate::server::prefixes(path) {
            for after in ["", "/", "/{reference}"] {
                router = router.route(&format!("{before}{PROVIDERS}{{provider}}{after}"), post(handle).get(handle));
            }
        }
        router.with_state(Arc::new(self))
    }

    async fn receive(
        &self,
        origin: &ConnectionOrigin,
        segments: Vec<String>,
        request: Request,
    ) -> Result<CallbackResponse, IngressError> {
        let (head, body) = request.into_parts();
        let url = url_of(self.url.as_deref(), origin, &head, 1 + segments.len());
        let mut segments = segments.into_iter();
        let provider =
            segments.next().filter(|provider| self.callbacks.serves(provider)).ok_or(IngressError::UnknownProvider)?;
        let mut held = self.budget.reserve();
        let mut body = held.read(&head.headers, body, BODY_BYTES_MAX).await?.decompressed;
        let mut headers = without_credentials(&head.headers);
        if let Some(boundary) =
            headers.get("content-type").and_then(|media_type| multer::parse_boundary(media_type).ok())
        {
            let form = as_form(body, boundary).await;
            body = form.map_err(|error| IngressError::Malformed(format!("the multipart body is invalid: {error}")))?;
            headers.insert("content-type".to_owned(), "application/x-www-form-urlencoded".to_owned());
        }
        let password = write_key::password(&head.headers).or_else(|| bearer_token(&head.headers));
        let receipt = self
            .callbacks
            .receive(CallbackRequest { provider, reference: segments.next(), url, headers, password, body })
            .await?;
        // The sender is authenticated, so a full port must not evict its connection.
        origin.admitted.get_or_init(|| None);
        Ok(receipt)
    }
}

async fn handle(
    State(api): State<Arc<CallbackApi>>,
    ConnectInfo(CallerOrigin(origin)): ConnectInfo<CallerOrigin>,
    Path(segments): Path<Vec<String>>,
    request: Request,
) -> Response {
    match api.receive(&origin, segments, request).await {
        Ok(CallbackResponse { content_type, body }) => (
            [(CONTENT_TYPE, content_type.as_str()), (CACHE_CONTROL, "no-store"), (X_CONTENT_TYPE_OPTIONS, "nosniff")],
            body,
        )
            .into_response(),
        Err(refused) => {
            let mut response = refused.count_and_respond(&*api.gatekeeper).await;
            // Amazon SNS sends its password only after a challenge.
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

/// Converts a multipart body to a UTF-8 form, in which each file is only a line of the field `file_names`. A part names
/// its encoding in its own header, or the part `charsets` names all encodings, as in `SendGrid`'s inbound email.
async fn as_form(body: Bytes, boundary: String) -> multer::Result<Bytes> {
    let mut parts = multer::Multipart::new(futures::stream::iter([Ok::<_, Infallible>(body)]), boundary);
    let mut fields = Vec::new();
    let mut files = Vec::new();
    while fields.len() + files.len() < PARTS_MAX
        && let Some(part) = parts.next_field().await?
    {
        if let Some(file) = part.file_name() {
            files.push(file.to_owned());
        } else if let Some(name) = part.name().map(str::to_owned) {
            let charset = part.content_type().and_then(|media_type| media_type.get_param("charset"));
            let encoding = charset.and_then(|charset| Encoding::for_label(charset.as_str().as_bytes()));
            fields.push((name, encoding, part.bytes().await?));
        }
    }
    if !files.is_empty() {
        fields.push(("file_names".to_owned(), None, files.join("\n").into()));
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
