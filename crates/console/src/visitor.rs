//! Who asks for a page: by their session, or by the key in `authorization` as a proxy may put it there.
//!
//! A session seals its end, a name and the key. So the cookie is of no use at the API, and ends with the key. After single sign-on
//! it seals the user's identity and groups instead.

use std::net::IpAddr;
use std::sync::Arc;

use axum::http::HeaderMap;
use axum::http::header::{AUTHORIZATION, COOKIE, HOST};
use axum::http::uri::Authority;
use baton_model::access::{AccessError, CallerTransport, Principal, SsoUser};
use baton_net::ConnectionOrigin;
use baton_ports::gatekeeper::IncomingCall;
use baton_wire::methods;
use jiff::{SignedDuration, Timestamp};
use sha2::{Digest, Sha256};

use crate::Node;
use crate::api::Api;

/// The cookie of a login.
pub(crate) const SESSION: &str = "baton";

/// What sessions with an API key and the tokens of forms are sealed as.
pub(crate) const KEYS: &str = "console sessions";
const FORMS: &str = "console forms";

/// The row of the table of methods that stands for all pages.
const PAGES: &str = "/console/{page}";

/// Identifies a sealed cookie.
#[derive(Debug, Clone, Copy)]
pub struct Session {
    /// A hash of its contents.
    pub id: u64,
    /// When it expires.
    pub expires_at: Timestamp,
}

impl Session {
    fn new(expires_at: Timestamp, contents: &str) -> Self {
        let hash = Sha256::digest(format!("{} {contents}", expires_at.as_second()));
        Self { id: hash[..8].iter().fold(0, |id, byte| id << 8 | u64::from(*byte)), expires_at }
    }
}

/// Somebody who may read.
#[derive(Clone)]
pub(crate) struct Visitor {
    pub(crate) api: Api,
    pub(crate) principal: Principal,
    /// What records call them, before their key.
    pub(crate) name: String,
}

/// Somebody at the door.
pub(crate) struct Caller {
    pub(crate) node: Arc<dyn Node>,
    pub(crate) origin: Arc<ConnectionOrigin>,
    pub(crate) headers: HeaderMap,
}

impl Caller {
    /// Lets them in by what they show.
    pub(crate) fn admit(&self) -> Result<Visitor, AccessError> {
        let bearer = self.headers.get(AUTHORIZATION).and_then(|value| IncomingCall::parse_bearer_key(value.as_bytes()));
        if let Some((name, person)) = self.node.single_sign_on().and_then(|provider| provider.session(self)) {
            return self.admit_as(name, None, Some(person));
        }
        match self.open_cookie(SESSION, KEYS).as_ref().and_then(|session| session.split_once(' ')) {
            Some((key, name)) => self.admit_as(name.to_owned(), Some(key.to_owned()), None),
            None => self.admit_as(String::new(), bearer, None),
        }
    }

    pub(crate) fn admit_as(
        &self,
        name: String,
        key: Option<String>,
        person: Option<Arc<SsoUser>>,
    ) -> Result<Visitor, AccessError> {
        let ConnectionOrigin { transport, address: from, .. } = *self.origin;
        let visit =
            IncomingCall { method: methods::by_path(PAGES), transport, from, key: key.clone(), person: person.clone() };
        let principal = self.node.gatekeeper().admit(&visit)?;
        if principal == Principal::Anonymous && (!self.names_an_address() || self.node.single_sign_on().is_some()) {
            return Err(AccessError::NoKey);
        }
        let name = if name.is_empty() { "console".to_owned() } else { name };
        Ok(Visitor {
            api: Api { node: Arc::clone(&self.node), origin: Arc::clone(&self.origin), key, person },
            principal,
            name,
        })
    }

    /// Whether a browser says that a page of another origin has made the request.
    pub(crate) fn is_foreign(&self) -> bool {
        self.header("sec-fetch-site").is_some_and(|site| !matches!(site, "same-origin" | "none"))
    }

    /// Whether a browser says that a page of this console has made the request.
    pub(crate) fn is_own(&self) -> bool {
        self.header("sec-fetch-site") == Some("same-origin")
    }

    /// The header that sets a cookie whose contents and end are sealed as `kind`.
    pub(crate) fn seal_cookie(&self, name: &str, kind: &str, contents: &str, lasts: SignedDuration) -> Option<String> {
        let mut expires_at = self.node.wall_now() + lasts;
        // A login in the same second as one that was ended would get the same cookie.
        while name == SESSION
            && self.node.has_ended(Session { expires_at: Timestamp::MAX, ..Session::new(expires_at, contents) })
        {
            expires_at += SignedDuration::from_secs(1);
        }
        let end = expires_at.as_second();
        Some(self.cookie(name, &self.node.seal(kind, format!("{end} {contents}").as_bytes())?, lasts.as_secs()))
    }

    /// The contents of such a cookie, unless it has ended.
    pub(crate) fn open_cookie(&self, name: &str, kind: &str) -> Option<String> {
        self.open(name, kind).map(|(_, contents)| contents)
    }

    /// The caller's session, with an API key or after single sign-on.
    pub(crate) fn session(&self) -> Option<Session> {
        let opened =
            self.open(SESSION, KEYS).or_else(|| self.open(SESSION, &self.node.single_sign_on()?.session_kind()));
        opened.map(|(session, _)| session)
    }

    fn open(&self, name: &str, kind: &str) -> Option<(Session, String)> {
        let wanted = self.cookie_name(name);
        let all = self.headers.get_all(COOKIE).iter();
        let mut cookies = all.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(';'));
        let sealed = cookies.find_map(|cookie| cookie.trim().strip_prefix(&wanted)?.strip_prefix('='))?;
        let opened = String::from_utf8(self.node.open(kind, sealed)?).ok()?;
        let (end, contents) = opened.split_once(' ')?;
        let session = Session::new(Timestamp::from_second(end.parse().ok()?).ok()?, contents);
        let has_ended = session.expires_at <= self.node.wall_now() || (name == SESSION && self.node.has_ended(session));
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

    /// Cookies do not tell ports apart, and tunnels to several clusters all end at `localhost`.
    fn cookie_name(&self, name: &str) -> String {
        format!("{name}-{}", self.host().and_then(|host| host.port_u16()).unwrap_or_default())
    }

    /// Any site can have its name lead to a node, and its pages would then read an open cluster (DNS rebinding).
    fn names_an_address(&self) -> bool {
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

impl Visitor {
    /// Whether the API would let them call that method. It decides again when they do.
    pub(crate) fn may(&self, method: &str) -> bool {
        self.principal.is_authorised(methods::by_path(method).requirement)
    }

    /// What a form carries to show that it comes from a page that was made for them.
    pub(crate) fn token(&self) -> String {
        self.api.node.seal(FORMS, &self.fingerprint()).unwrap_or_default()
    }

    pub(crate) fn has_token(&self, token: &str) -> bool {
        self.api.node.open(FORMS, token) == Some(self.fingerprint())
    }

    fn fingerprint(&self) -> Vec<u8> {
        let person = self.api.person.as_ref().map(|person| person.id.as_str());
        Sha256::digest(person.or(self.api.key.as_deref()).unwrap_or_default()).to_vec()
    }
}
