//! Implements the interface through which the web console uses this node.

use std::sync::Arc;

use baton_config::OidcConfig;
use baton_console::{ConsoleApiRequest, ConsoleApiResponse, ConsoleBackend, ConsoleSession, SingleSignOn};
use baton_control::system::SystemGroup;
use baton_delivery::links::MessageLinks;
use baton_ports::clock::Clock;
use baton_ports::errors::ClusterError;
use baton_ports::gatekeeper::Gatekeeper;
use baton_rpc::server::InProcessApi;
use baton_worker::job_runner::JobRunner;
use futures::future::BoxFuture;
use jiff::Timestamp;

pub(crate) struct ConsoleNode {
    pub(crate) api: InProcessApi,
    pub(crate) gatekeeper: Arc<dyn Gatekeeper>,
    pub(crate) links: MessageLinks,
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) jobs: JobRunner,
    pub(crate) single_sign_on: Option<SingleSignOn>,
}

impl ConsoleBackend for ConsoleNode {
    fn call(&self, call: ConsoleApiRequest) -> BoxFuture<'static, ConsoleApiResponse> {
        self.api.call(call)
    }

    fn gatekeeper(&self) -> &dyn Gatekeeper {
        &*self.gatekeeper
    }

    fn seal(&self, kind: &str, contents: &[u8]) -> Option<String> {
        Some(self.links.signer(kind)?.seal(contents))
    }

    fn unseal(&self, kind: &str, sealed: &str) -> Option<Vec<u8>> {
        self.links.signer(kind)?.open(sealed)
    }

    fn has_ended(&self, session: ConsoleSession) -> bool {
        self.system.topology().ended_sessions.contains(session.id, session.expires_at)
    }

    fn end_session(&self, session: ConsoleSession, only_once: bool) -> BoxFuture<'_, Result<(), ClusterError>> {
        Box::pin(self.system.end_session(session.id, session.expires_at, only_once))
    }

    fn single_sign_on(&self) -> Option<&SingleSignOn> {
        self.single_sign_on.as_ref()
    }

    fn wall_now(&self) -> Timestamp {
        self.clock.wall_now()
    }

    fn stopped(&self) -> BoxFuture<'static, ()> {
        Box::pin(self.jobs.stopped())
    }
}

/// Builds the single sign-on settings from a validated configuration.
pub(crate) fn single_sign_on(config: OidcConfig) -> Option<SingleSignOn> {
    let OidcConfig {
        issuer,
        client_id,
        client_secret,
        redirect_url,
        scopes,
        audiences,
        groups_claim,
        session_hours,
        roles,
    } = config;
    let client_secret = client_secret?.expose().to_owned();
    let roles = roles.into_iter().filter_map(|(role, groups)| Some((role.parse().ok()?, groups))).collect();
    Some(SingleSignOn {
        issuer,
        client_id,
        client_secret,
        redirect_url,
        scopes,
        audiences,
        groups_claim,
        session_hours,
        roles,
    })
}
