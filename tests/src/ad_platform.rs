//! A fake of Meta's custom audiences. It checks requests as the API's reference describes them, and can apply them
//! late.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hyper::body::Bytes;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::fake_http::{FakeHttpServer, FakeResponse, RecordedRequest};

/// The only audience that exists.
pub const AUDIENCE: &str = "23843000000000001";

/// A running fake ad platform.
pub struct FakeAdPlatform {
    server: FakeHttpServer,
    /// The valid requests so far.
    pub uploads: Arc<Mutex<Vec<AudienceUpload>>>,
}

/// A valid request.
#[derive(Clone)]
pub struct AudienceUpload {
    /// Whether the request adds members rather than removing them.
    pub is_addition: bool,
    /// `EMAIL_SHA256` or `PHONE_SHA256`.
    pub schema: String,
    /// The members.
    pub hashes: Vec<String>,
    /// When it takes effect.
    pub applied_at: Instant,
}

impl FakeAdPlatform {
    /// `disturb` gets the number of each valid request, and can change when it takes effect and what the response is.
    pub async fn start(
        disturb: impl Fn(usize, &mut AudienceUpload, &mut FakeResponse) + Send + Sync + 'static,
    ) -> Self {
        Self::with_floor(0, disturb).await
    }

    /// The same, but it refuses a removal that would leave fewer members. Meta's floor is about 100.
    pub async fn with_floor(
        floor: usize,
        disturb: impl Fn(usize, &mut AudienceUpload, &mut FakeResponse) + Send + Sync + 'static,
    ) -> Self {
        let uploads = Arc::<Mutex<Vec<AudienceUpload>>>::default();
        let shared = Arc::clone(&uploads);
        let server = FakeHttpServer::start(move |received| {
            let respond = |status, body: Value| FakeResponse {
                status,
                body: body.to_string(),
                delay: Duration::from_millis(200),
                ..FakeResponse::default()
            };
            let mut upload = match parse(&received) {
                Ok(upload) => upload,
                Err((code, message)) => return respond(400, json!({"error": {"code": code, "message": message}})),
            };
            let mut response = respond(
                200,
                json!({"audience_id": AUDIENCE, "num_received": upload.hashes.len(), "num_invalid_entries": 0}),
            );
            let mut uploads = shared.lock().unwrap();
            if !upload.is_addition
                && members_after([&uploads[..], std::slice::from_ref(&upload)].concat()).len() < floor
            {
                let error = json!({"code": 200, "error_subcode": 1_870_047, "message": "Permissions error"});
                return respond(400, json!({"error": error}));
            }
            disturb(uploads.len(), &mut upload, &mut response);
            uploads.push(upload);
            response
        });
        Self { server: server.await, uploads }
    }

    /// The keys of its provider in the configuration.
    pub fn settings(&self) -> String {
        format!(
            "type = 'http'\nrecipe = 'meta-audience'\ntoken = 'meta-secret'\nendpoint = '{}'\n",
            self.server.origin()
        )
    }

    /// The hashes in the audience once all requests so far have taken effect.
    pub fn members(&self) -> BTreeSet<String> {
        members_after(self.uploads.lock().unwrap().clone())
    }
}

fn members_after(mut uploads: Vec<AudienceUpload>) -> BTreeSet<String> {
    let mut members = BTreeSet::new();
    uploads.sort_by_key(|upload| upload.applied_at);
    for AudienceUpload { is_addition, hashes, .. } in uploads {
        for hash in hashes {
            if is_addition {
                members.insert(hash)
            } else {
                members.remove(&hash)
            };
        }
    }
    members
}

/// Hashes a normalised address as the audience stores it.
pub fn hashed(address: &str) -> String {
    format!("{:x}", Bytes::from_owner(digest(&SHA256, address.as_bytes())))
}

fn parse(received: &RecordedRequest) -> Result<AudienceUpload, (u32, &'static str)> {
    if received.headers.get("authorization").is_none_or(|value| value != "Bearer meta-secret") {
        return Err((190, "Invalid OAuth access token"));
    }
    let is_addition = match received.line.strip_suffix(&format!(" /v26.0/{AUDIENCE}/users")) {
        Some("POST") => true,
        Some("DELETE") => false,
        _ => return Err((100, "Unsupported request. The object does not exist")),
    };
    let upload = || {
        let (_, payload) = form_urlencoded::parse(&received.body).find(|(name, _)| name == "payload")?;
        let payload: Value = payload.parse().ok()?;
        let schema = payload["schema"].as_str().filter(|it| ["EMAIL_SHA256", "PHONE_SHA256"].contains(it))?.to_owned();
        let hashes: Vec<String> = serde_json::from_value(payload["data"].clone()).ok()?;
        let is_valid = (1..=10_000).contains(&hashes.len()) && hashes.iter().all(|hash| hash.len() == 64);
        is_valid.then(|| AudienceUpload { is_addition, schema, hashes, applied_at: Instant::now() })
    };
    upload().ok_or((100, "Invalid parameter"))
}
