//! Authenticates console users by their session cookie, or by an API key that a proxy has put in `authorization`.
//!
//! A session cookie contains its expiry, the user's name and the API key, sealed so that only the cluster can read
//! them. The cookie is therefore useless at the API, and stops working when the key does. After single sign-on, it
//! contains the user's identity and groups instead.

use std::net::IpAddr;
use std::sync::Arc;

use axum::http::HeaderMap;
use axum::http::header::{AUTHORIZATION, COOKIE, HOST};
use axum::http::uri::Authority;
use baton_model::access::{AccessError, CallerTransport, Principal, SsoUser};
use baton_net::ConnectionOrigin;
use baton_ports::gatekeeper::{IncomingCall, LOGIN_LINK_KIND};
use baton_wire::methods;
use jiff::{SignedDuration, Timestamp};
use sha2::{Digest, Sha256};

use crate::ConsoleBackend;
use crate::api::ConsoleApi;

pub(crate) const SESSION_COOKIE: &str = "baton";

/// The kinds under which API key sessions and CSRF tokens are sealed, so that neither is accepted as the other.
pub(crate) const KEY_SESSION_KIND: &str = "console sessions";
const FORM_TOKEN_KIND: &str = "console forms";

/// The entry of the role table that covers all console pages.
const PAGES_METHOD: &str = "/console/{page}";

/// Identifies a sealed cookie or login link.
#[derive(Debug, Clone, Copy)]
pub struct ConsoleSession {
    /// A hash of its contents.
    pub id: u64,
    /// When it expires.
    pub expires_at: Timestamp,
}

impl ConsoleSession {
    fn new(expires_at: Timestamp, contents: &str) -> Self {
        let hash = Sha256::digest(format!("{} {contents}", expires_at.as_second()));
        Self { id: hash[..8].iter().fold(0, |id, byte| id << 8 | u64::from(*byte)), expires_at }
    }
}

/// A user who has been admitted to the console, and may at least read.
#[derive(Clone)]
pub(crate) struct ConsoleVisitor {
    pub(crate) api: ConsoleApi,
    pub(crate) principal: Principal,
    /// The name that audit records show, before the name of the API key.
    pub(crate) name: String,
}

/// The sender of an HTTP request, before authentication.
pub(crate) struct HttpCaller {
    pub(crate) node: Arc<dyn ConsoleBackend>,
    pub(crate) origin: Arc<ConnectionOrigin>,
    pub(crate) headers: HeaderMap,
}

impl HttpCaller {
    /// Authenticates the caller by their session cookie or bearer key.
    pub(crate) fn admit(&self) -> Result<ConsoleVisitor, AccessError> {
        let bearer = self.headers.get(AUTHORIZATION).and_then(|value| IncomingCall::parse_bearer_key(value.as_bytes()));
        if let Some((name, person)) = self.node.single_sign_on().and_then(|provider| provider.session(self)) {
            return self.admit_as(name, None, Some(person));
        }
        match self.open_cookie(SESSION_COOKIE, KEY_SESSION_KIND).as_ref().and_then(|session| session.split_once(' ')) {
            Some((key, name)) => self.admit_as(name.to_owned(), Some(key.to_owned()), None),
            None => self.admit_as(String::new(), bearer, None),
        }
    }

    pub(crate) fn admit_as(
        &self,
        name: String,
        key: Option<String>,
        person: Option<Arc<SsoUser>>,
    ) -> Result<ConsoleVisitor, AccessError> {
        let ConnectionOrigin { transport, address: from, .. } = *self.origin;
        let visit = IncomingCall {
            method: methods::by_path(PAGES_METHOD),
            transport,
            from,
            key: key.clone(),
            person: person.clone(),
        };
        let principal = self.node.gatekeeper().admit(&visit)?;
        if principal == Principal::Anonymous
            && (!self.host_is_ip_or_localhost() || self.node.single_sign_on().is_some())
        {
            return Err(AccessError::NoKey);
        }
        let name = if name.is_empty() { "console".to_owned() } else { name };
        Ok(ConsoleVisitor {
            api: ConsoleApi { node: Arc::clone(&self.node), origin: Arc::clone(&self.origin), key, person },
            principal,
            name,
        })
    }

    /// Whether a browser says that a page of another origin has made the request.
    pub(crate) fn is_cross_origin(&self) -> bool {
        self.header("sec-fetch-site").is_some_and(|site| !matches!(site, "same-origin" | "none"))
    }

    /// Whether a browser says that a page of this console has made the request.
    pub(crate) fn is_same_origin(&self) -> bool {
        self.header("sec-fetch-site") == Some("same-origin")
    }

    /// Returns the `Set-Cookie` value for a cookie whose contents and expiry are sealed as `kind`.
    pub(crate) fn seal_cookie(
        &self,
        name: &str,
        kind: &str,
        contents: &str,
        lifetime: SignedDuration,
    ) -> Option<String> {
        let mut expires_at = self.node.wall_now() + lifetime;
        // A login in the same second as one that was ended would get the same cookie.
        while name == SESSION_COOKIE
            && self
                .node
                .has_ended(ConsoleSession { expires_at: Timestamp::MAX, ..ConsoleSession::new(expires_at, contents) })
        {
            expires_at += SignedDuration::from_secs(1);
        }
        let end = expires_at.as_second();
        Some(self.cookie(name, &self.node.seal(kind, format!("{end} {contents}").as_bytes())?, lifetime.as_secs()))
    }

    /// Returns the contents of a sealed cookie, unless it has expired or its user has logged out.
    pub(crate) fn open_cookie(&self, name: &str, kind: &str) -> Option<String> {
        self.open(name, kind).map(|(_, contents)| contents)
    }

    /// The caller's session, with an API key or after single sign-on.
    pub(crate) fn session(&self) -> Option<ConsoleSession> {
        let opened = self
            .open(SESSION_COOKIE, KEY_SESSION_KIND)
            .or_else(|| self.open(SESSION_COOKIE, &self.node.single_sign_on()?.session_kind()));
        opened.map(|(session, _)| session)
    }

    fn open(&self, name: &str, kind: &str) -> Option<(ConsoleSession, String)> {
        let wanted = self.cookie_name(name);
        let all = self.headers.get_all(COOKIE).iter();
        let mut cookies = all.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(';'));
        let sealed = cookies.find_map(|cookie| cookie.trim().strip_prefix(&wanted)?.strip_prefix('='))?;
        self.unseal(kind, sealed, name == SESSION_COOKIE)
    }

    /// Returns the contents of a login link, unless it has expired or was used.
    pub(crate) fn open_login_link(&self, link: &str) -> Option<(ConsoleSession, String)> {
        self.unseal(LOGIN_LINK_KIND, link, true)
    }

    fn unseal(&self, kind: &str, sealed: &str, can_be_ended: bool) -> Option<(ConsoleSession, String)> {
        let opened = String::from_utf8(self.node.unseal(kind, sealed)?).ok()?;
        let (end, contents) = opened.split_once(' ')?;
        let session = ConsoleSession::new(Timestamp::from_second(end.parse().ok()?).ok()?, contents);
        let has_ended = session.expires_at <= self.node.wall_now() || (can_be_ended && self.node.has_ended(session));
        (!has_ended).then(|| (session, contents.to_owned()))
    }

    pub(crate) fn remove_cookie(&self, name: &str) -> String {
        self.cookie(name, "", 0)
    }

    fn cookie(&self, name: &str, value: &str, age: i64) -> String {
        let is_tls = self.origin.transport == CallerTransport::Tls || self.header("x-forwarded-proto") == Some("https");
        let secure = if is_tls { "; Secure" } else { "" };
        // Lax, so that a link from a colleague opens. No GET changes anything.
        format!("{}={value}; Path=/console; Max-Age={age}; HttpOnly; SameSite=Lax{secure}", self.cookie_name(name))
    }

    /// Appends the port to `name`. Cookies do not distinguish ports, and tunnels to several clusters all end at
    /// `localhost`.
    fn cookie_name(&self, name: &str) -> String {
        format!("{name}-{}", self.host().and_then(|host| host.port_u16()).unwrap_or_default())
    }

    /// Guards against DNS rebinding: any site can point its host name at a node, and its pages could then read an
    /// unsecured cluster.
    fn host_is_ip_or_localhost(&self) -> bool {
        let is_address = |host: &str| host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        self.host().is_some_and(|host| is_address(host.host()))
    }

    fn host(&self) -> Option<Authority> {
        self.header(HOST.as_str())?.parse().ok()
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

impl ConsoleVisitor {
    /// Whether the API would allow the user to call `method`. The API checks again on the actual call.
    pub(crate) fn may_call(&self, method: &str) -> bool {
        self.principal.is_authorised(methods::by_path(method).requirement)
    }

    /// Returns the token with which a form proves that it was rendered for this user.
    pub(crate) fn csrf_token(&self) -> String {
        self.api.node.seal(FORM_TOKEN_KIND, &self.fingerprint()).unwrap_or_default()
    }

    pub(crate) fn is_valid_csrf_token(&self, token: &str) -> bool {
        self.api.node.unseal(FORM_TOKEN_KIND, token) == Some(self.fingerprint())
    }

    fn fingerprint(&self) -> Vec<u8> {
        let person = self.api.person.as_ref().map(|person| person.id.as_str());
        Sha256::digest(person.or(self.api.key.as_deref()).unwrap_or_default()).to_vec()
    }
}
