//! A webhook receiver and an SMTP sink for nodes to deliver to.

use std::net::SocketAddr;

use baton_providers::Secret;
use baton_providers::sink::{HttpSink, SmtpSink};

/// The webhook signing secret.
const SECRET: &str = "whsec_YmF0b24gdGVzdHMsIG5vdCBhIHNlY3JldCBhdCBhbGw=";

/// Both sinks, running in the test itself: they outlive every node.
pub(crate) struct TestSinks {
    pub(crate) webhook: HttpSink,
    pub(crate) email: SmtpSink,
}

impl TestSinks {
    pub(crate) async fn start() -> Self {
        let address = SocketAddr::from(([127, 0, 0, 1], 0));
        let hook = HttpSink::start(address, &Secret::new(SECRET)).await.unwrap();
        Self { webhook: hook, email: SmtpSink::start(address).await.unwrap() }
    }

    /// Returns configuration that delivers `hook_channel` to the webhook receiver, and `email` to the SMTP sink.
    pub(crate) fn sections(&self, hook_channel: &str) -> String {
        format!(
            "
[delivery.providers.hook]
type = \"webhook\"
url = \"{}\"
secret = \"{SECRET}\"
[delivery.providers.relay]
type = \"smtp\"
host = \"127.0.0.1\"
port = {}
security = \"plaintext\"
from = \"shop@shop.example\"
[delivery.channels.{hook_channel}]
providers = [\"hook\"]
[delivery.channels.email]
providers = [\"relay\"]
",
            self.webhook.url(),
            self.email.address().port()
        )
    }
}
