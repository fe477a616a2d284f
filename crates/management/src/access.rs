//! `baton.admin.v1.AccessService`: manages API keys, and secures a cluster so that it requires TLS and a key (the API
//! calls this closing). The leader of the system group handles those calls.

mod connecting;
pub(crate) mod keys;
mod securing;

use std::sync::Arc;

use baton_config::Config;
use baton_control::access::{generate_secret, generate_signing_secret};
use baton_control::system::audit::AuditedCall;
use baton_delivery::links::MessageLinks;
use baton_model::access::{ApiKey, BrowserKeySettings, KeyHash, Keyring, WebOrigin};
use baton_model::text_id::KeyName;
use baton_model::time::{saturating_add, to_millis};
use baton_ports::clock::Clock;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::access_service_client::AccessServiceClient;
use jiff::{SignedDuration, Timestamp};
use tonic::{Request, Response, Status};

use self::keys::{KeyStore, with_uses};

/// The most web origins of a browser key. The list is bounded because every request from a browser searches it.
const ORIGINS_MAX: usize = 100;

pub(crate) struct AccessService {
    pub(crate) keys: Arc<KeyStore>,
    pub(crate) config: Arc<Config>,
    pub(crate) links: MessageLinks,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::access_service_server::AccessService for AccessService {
    async fn create_key(
        &self,
        request: Request<pb::CreateKeyRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::IssuedKey>, Status> {
        let here = async |request: pb::CreateKeyRequest| {
            let (secret, hash) = generate_secret();
            let key = new_key(&request, hash, to_millis(self.keys.system.now()))?;
            let call = AuditedCall::new("key create", by);
            Ok(issued_key_to_pb(self.keys.change(call, |keyring| keyring.create(key)).await?, secret))
        };
        self.forwarder.serve_on_system_leader(request, here, method!(AccessServiceClient::create_key)).await
    }

    async fn list_keys(&self, request: Request<pb::ListKeysRequest>) -> Result<Response<pb::Keys>, Status> {
        let here = async |_| {
            let reports = self.keys.collect_reports(false).await;
            let keyring = with_uses(&self.keys.guard.all_keys(&self.keys.system.topology()), &reports);
            Ok(pb::Keys { keys: keyring.keys.values().map(|key| key_to_pb(key)).collect() })
        };
        self.forwarder.serve_on_system_leader(request, here, method!(AccessServiceClient::list_keys)).await
    }

    async fn rotate_key(
        &self,
        request: Request<pb::RotateKeyRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::IssuedKey>, Status> {
        let here = async |request: pb::RotateKeyRequest| {
            let name = parse_key_name(&request.name)?;
            let overlap = parse_duration("overlap_ms", request.overlap_ms)?;
            let call = AuditedCall::new("key rotate", by);
            let reports = self.keys.collect_reports(false).await;
            let (secret, hash) = generate_secret();
            let rotate = |keyring: &mut Keyring| {
                *keyring = with_uses(keyring, &reports);
                keyring.rotate(&name, hash, generate_signing_secret(), overlap, to_millis(self.keys.system.now()))
            };
            Ok(issued_key_to_pb(self.keys.change(call, rotate).await?, secret))
        };
        self.forwarder.serve_on_system_leader(request, here, method!(AccessServiceClient::rotate_key)).await
    }

    async fn revoke_key(
        &self,
        request: Request<pb::RevokeKeyRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::RevokeKeyResponse>, Status> {
        let here = async |request: pb::RevokeKeyRequest| {
            let name = parse_key_name(&request.name)?;
            self.keys.change(AuditedCall::new("key revoke", by), |keyring| keyring.revoke(&name)).await?;
            Ok(pb::RevokeKeyResponse {})
        };
        self.forwarder.serve_on_system_leader(request, here, method!(AccessServiceClient::revoke_key)).await
    }

    async fn close_cluster(
        &self,
        request: Request<pb::CloseClusterRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Closing>, Status> {
        let here = |request| self.keys.secure_cluster(request, by);
        self.forwarder.serve_on_system_leader(request, here, method!(AccessServiceClient::close_cluster)).await
    }

    async fn get_authority(&self, _: Request<pb::GetAuthorityRequest>) -> Result<Response<pb::Authority>, Status> {
        Ok(Response::new(self.authority()?))
    }

    async fn create_login_link(
        &self,
        request: Request<pb::CreateLoginLinkRequest>,
    ) -> Result<Response<pb::LoginLink>, Status> {
        let key = request.extensions().get::<Arc<AdmittedCall>>().and_then(|call| call.secret());
        Ok(Response::new(self.login_link(key, &request.get_ref().name)?))
    }
}

fn new_key(request: &pb::CreateKeyRequest, hash: KeyHash, issued_at: Timestamp) -> Result<ApiKey, RequestError> {
    let name = parse_key_name(&request.name)?;
    let roles = request.roles.iter().map(|role| role.parse().map_err(|error| invalid_field("roles", error)));
    let roles = roles.collect::<Result<_, _>>()?;
    let lifetime = Some(parse_duration("lifetime_ms", request.lifetime_ms)?).filter(|lifetime| !lifetime.is_zero());
    let expires_at = lifetime.map(|lifetime| saturating_add(issued_at, lifetime));
    let rate = Some(request.rate).filter(|rate| *rate > 0);
    let browser = |origins| BrowserKeySettings { origins, signing: generate_signing_secret(), previous_signing: None };
    let browser = parse_origins(request)?.map(browser);
    Ok(ApiKey { name, roles, hash, previous: None, issued_at, expires_at, rate, last_used: None, browser })
}

/// Parses the allowed origins of a browser key. Returns `None` for any other kind of key.
fn parse_origins(request: &pb::CreateKeyRequest) -> Result<Option<Vec<WebOrigin>>, RequestError> {
    match (request.browser, request.roles.is_empty(), request.origins.len()) {
        (false, _, 0) => Ok(None),
        (false, ..) => {
            Err(invalid_field("origins", "only browser keys have origins: set `browser`, or omit `origins`"))
        }
        (true, false, _) => Err(invalid_field("roles", "a browser key is public and cannot have roles: omit `roles`")),
        (true, true, count) if count > ORIGINS_MAX => Err(invalid_field(
            "origins",
            format!("too many origins ({count}): expected at most {ORIGINS_MAX}, such as `https://*.shop.example`"),
        )),
        (true, true, _) => {
            let origins =
                request.origins.iter().map(|origin| origin.parse().map_err(|error| invalid_field("origins", error)));
            origins.collect::<Result<_, _>>().map(Some)
        }
    }
}

/// Parses a key name. Spaces and brackets are rejected, so that the name cannot be mistaken for another when it is
/// shown next to a person's name.
fn parse_key_name(text: &str) -> Result<KeyName, RequestError> {
    if text.starts_with(ApiKey::CONFIGURED_PREFIX) {
        return Err(invalid_field(
            "name",
            "this API key is in the nodes' configuration: change it there, and restart them",
        ));
    }
    if !text.chars().all(|sign| sign.is_alphanumeric() || "._-@".contains(sign)) {
        return Err(invalid_field("name", "may contain only letters, digits and `. _ - @`, as in `shop-backend`"));
    }
    KeyName::new(text).map_err(|error| invalid_field("name", error))
}

fn parse_duration(field: &'static str, milliseconds: i64) -> Result<SignedDuration, RequestError> {
    (milliseconds >= 0)
        .then(|| SignedDuration::from_millis(milliseconds))
        .ok_or_else(|| invalid_field(field, "must not be negative"))
}

fn issued_key_to_pb(key: ApiKey, secret: String) -> pb::IssuedKey {
    let described = Some(key_to_pb(&key));
    let signing_secret = key.browser.map_or_default(|browser| browser.signing.0);
    pb::IssuedKey { key: described, secret, signing_secret }
}

fn key_to_pb(key: &ApiKey) -> pb::Key {
    let is_stored = !key.name.as_str().starts_with(ApiKey::CONFIGURED_PREFIX);
    pb::Key {
        name: key.name.to_string(),
        roles: key.roles.iter().map(ToString::to_string).collect(),
        issue_time: is_stored.then(|| instant::to_pb(key.issued_at)),
        expire_time: key.expires_at.map(instant::to_pb),
        last_use_time: key.last_used.map(instant::to_pb),
        previous_expire_time: key.previous.as_ref().filter(|_| is_stored).map(|(_, until)| instant::to_pb(*until)),
        rate: key.rate.unwrap_or(0),
        browser: key.browser.is_some(),
        origins: key.browser.iter().flat_map(|browser| &browser.origins).map(ToString::to_string).collect(),
    }
}
