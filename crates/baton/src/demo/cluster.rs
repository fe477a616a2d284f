//! The demo's cluster: its nodes, a temporary directory, and two sinks for messages (a webhook receiver and an SMTP
//! server).

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_config::PublicConfig;
use baton_config::{
    ChannelConfig, ClockConfig, ClusterConfig, Config, DeliveryConfig, NodeConfig, ProviderKind, ProviderSection,
    SmtpInboundConfig, SmtpSecurity, TelemetryConfig,
};
use baton_ctl::{ClusterConnection, Endpoints};

use baton_providers::Secret;
use baton_providers::sink::{HttpSink, SinkReceipts, SmtpSink};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use baton_temporary_cluster::{TemporaryCluster, temporary_directory};

/// The demo opens no public listener, but its marketing emails need an unsubscribe link.
const PUBLIC_URL: &str = "https://news.shop.example";

/// Send ids derive from the cluster id, so it is the same on every run.
const CLUSTER_ID: &str = "ba70de30ba70de30ba70de30ba70de30";

/// Longer than the period of the purchases, so that every repeat is deduplicated and every decision can be read at the
/// end.
const RETENTION_DAYS: u32 = 730;

/// The signing secret that the nodes and the webhook receiver share.
const WEBHOOK_SECRET: &str = "whsec_YmF0b24gZGVtbywgbm90IGEgc2VjcmV0IGF0IGFsbA==";

/// The channels of the example journeys that the demo can serve.
const CHANNELS: [&str; 2] = ["app", "email"];

/// A merge takes milliseconds. The demo fails if one takes longer than this.
const MERGE_MAX: Duration = Duration::from_mins(1);
const MERGE_CHECK_EVERY: Duration = Duration::from_millis(5);

/// On this machine, on a free port.
const ANY_PORT: ([u8; 4], u16) = ([127, 0, 0, 1], 0);

/// Where the running cluster can be reached.
pub(super) struct DemoAddresses {
    /// URL of the first node's console.
    pub console: String,
    /// gRPC endpoint of each node.
    pub endpoints: Vec<String>,
}

/// Running nodes with their sinks.
pub(super) struct DemoCluster {
    pub connection: ClusterConnection,
    nodes: TemporaryCluster,
    app: HttpSink,
    email: SmtpSink,
    _directory: TempDir,
}

impl DemoCluster {
    /// Starts the sinks and nodes, with customer time at the start of `day`.
    pub async fn start(day: Date, nodes: usize) -> anyhow::Result<Self> {
        let directory = temporary_directory("demo")?;
        let address = SocketAddr::from(ANY_PORT);
        let secret = Secret::new(WEBHOOK_SECRET);
        let app = HttpSink::start(address, &secret).await.context("cannot start the webhook receiver")?;
        let mail = SmtpSink::start(address).await.context("cannot start the SMTP server")?;
        let config = Config {
            node: NodeConfig { grpc: address, peer: address, http: address, ..NodeConfig::default() },
            cluster: ClusterConfig {
                id: CLUSTER_ID.to_owned(),
                history_days: RETENTION_DAYS,
                records_days: RETENTION_DAYS,

                ..ClusterConfig::default()
            },
            clock: ClockConfig {
                test_start: Some(day.to_zoned_datetime(TimeZone::UTC)?.timestamp()),
                ..ClockConfig::default()
            },
            delivery: delivery(&app, secret, &mail),
            public: PublicConfig { url: Some(PUBLIC_URL.to_owned()), ..PublicConfig::default() },
            telemetry: TelemetryConfig { filter: "warn,openraft=error".to_owned(), ..TelemetryConfig::default() },
            ..Config::default()
        };
        let secrets: [(&[&str], &str); 1] = [(&["delivery", "providers", CHANNELS[0], "secret"], WEBHOOK_SECRET)];
        let nodes = TemporaryCluster::start(config, nodes, directory.path(), &secrets).await?;
        let connection = ClusterConnection::open(&Endpoints { urls: nodes.endpoints().await }).await?;
        Ok(Self { connection, nodes, app, email: mail, _directory: directory })
    }

    /// Publishes documents, and returns their version.
    pub async fn publish(&self, files: Vec<pb::DocumentFile>) -> anyhow::Result<u64> {
        let request = pb::ApplyRequest { files, ..pb::ApplyRequest::default() };
        // A retry is safe, because publishing the same documents again changes nothing.
        let applied = self
            .connection
            .client()
            .ask_for_long(request, async |node, request| node.definitions().apply(request).await);
        Ok(applied.await.map_err(baton_ctl::CliError::from)?.version)
    }

    /// Fits a model and approves the fit, unless there is too little data.
    pub async fn fit_model(&self, model: &str) -> Result<(), baton_ctl::CliError> {
        let client = self.connection.client();
        loop {
            let request = pb::FitModelRequest { workspace: 0, id: model.to_owned() };
            let number =
                client.ask_for_long(request, async |node, request| node.models().fit(request).await).await?.proposal;
            if number == 0 {
                return Ok(());
            }
            let request = pb::DecideProposalRequest { number, by: "the demo".to_owned(), ..Default::default() };
            match client.ask_for_long(request, async |node, request| node.proposals().approve(request).await).await {
                // A scheduled fit has just replaced the proposal.
                Err(status) if status.code() == tonic::Code::FailedPrecondition => {
                    let request = pb::GetProposalRequest { workspace: 0, number };
                    let proposal =
                        client.ask(request, async |node, request| node.proposals().get(request).await).await?;
                    if proposal.state != baton_wire::proposal::REJECTED {
                        return Err(status.into());
                    }
                }
                approved => return Ok(approved.map(drop)?),
            }
        }
    }

    /// Returns the customer time.
    pub async fn now(&self) -> anyhow::Result<Timestamp> {
        let client = self.connection.client();
        let stats = client.ask(pb::StatsRequest::default(), async |node, request| node.journeys().stats(request).await);
        Ok(instant::from_pb(stats.await.map_err(baton_ctl::CliError::from)?.time.unwrap_or_default())?)
    }

    /// Advances customer time, and runs everything that becomes due.
    pub async fn advance(&self, to: Timestamp) -> anyhow::Result<()> {
        let request =
            admin::AdvanceClockRequest { to: Some(instant::to_pb(to)), settle: false, by: "the demo".to_owned() };
        let client = self.connection.client();
        let advanced = client.ask_for_long(request, async |node, request| node.cluster().advance_clock(request).await);
        advanced.await.map_err(baton_ctl::CliError::from)?;
        Ok(())
    }

    /// Waits until the customer has no merge in progress.
    pub async fn wait_for_merge(&self, customer_id: String) -> anyhow::Result<()> {
        let request = pb::GetCustomerRequest { customer_id, ..pb::GetCustomerRequest::default() };
        let client = self.connection.client();
        let began = Instant::now();
        loop {
            let customer = client.ask(request.clone(), async |node, request| node.customers().get(request).await);
            if customer.await.map_err(baton_ctl::CliError::from)?.aliases.iter().all(|alias| !alias.in_progress) {
                return Ok(());
            }
            ensure!(began.elapsed() < MERGE_MAX, "a merge did not complete within {MERGE_MAX:?}");
            sleep(MERGE_CHECK_EVERY).await;
        }
    }

    /// Doubles the number of shards, and returns it.
    pub async fn split_shards(&self) -> Result<u32, baton_ctl::CliError> {
        let client = self.connection.client();
        let settings = async || {
            client
                .ask(admin::GetSettingsRequest {}, async |node, request| node.cluster().get_settings(request).await)
                .await
        };
        let count = 2 * settings().await?.shard_count;
        let target = Some(admin::split_shards_request::Target::ShardCount(count));
        let request = admin::SplitShardsRequest { target, dry_run: false, by: "demo".to_owned() };
        client.ask(request, async |node, request| node.cluster().split_shards(request).await).await?;
        while settings().await?.shard_count < count {
            sleep(Duration::from_millis(100)).await;
        }
        Ok(count)
    }

    /// Kills and restarts the node that leads the most shards. Returns its number.
    pub async fn kill_leader(&self) -> anyhow::Result<usize> {
        self.nodes.kill_leader(self.connection.client()).await
    }

    /// Runs the cluster's consistency check over all enrolments.
    pub async fn check(&self) -> anyhow::Result<admin::CheckResponse> {
        let client = self.connection.client();
        let report =
            client.ask_for_long(admin::CheckRequest {}, async |node, request| node.cluster().check(request).await);
        Ok(report.await.map_err(baton_ctl::CliError::from)?)
    }

    /// The distinct sends that arrived, by channel.
    pub fn received(&self) -> BTreeMap<&'static str, BTreeSet<String>> {
        let ids = |receipts: &SinkReceipts| receipts.send_ids().iter().map(ToString::to_string).collect();
        let [app, email] = CHANNELS;
        BTreeMap::from([(app, ids(self.app.receipts())), (email, ids(self.email.receipts()))])
    }

    /// Where people and services reach the nodes.
    pub async fn addresses(&self) -> DemoAddresses {
        let http = self.nodes.http().await;
        let endpoints = self.nodes.endpoints().await;
        DemoAddresses { console: format!("http://{}/console", http[0]), endpoints }
    }

    /// Stops the nodes and deletes their directory.
    pub async fn stop(self) -> anyhow::Result<()> {
        self.nodes.stop().await
    }
}

fn delivery(app: &HttpSink, secret: Secret, mail: &SmtpSink) -> DeliveryConfig {
    let provider = |kind| ProviderSection {
        in_flight_max: 64,
        only_to: None,
        per_second: Some(10_000.0),
        timeout_seconds: 10,
        kind,
    };
    // The sink bounces nothing, so health need not warn that bounces cannot arrive.
    let inbound =
        Box::new(SmtpInboundConfig { webhook_password: Some(secret.clone()), ..SmtpInboundConfig::default() });
    let webhook = provider(ProviderKind::Webhook { url: app.url(), secret });
    let relay = provider(ProviderKind::Smtp {
        host: mail.address().ip().to_string(),
        port: mail.address().port(),
        security: SmtpSecurity::Plaintext,
        user: None,
        password: None,
        oauth: Box::default(),
        from: "shop@shop.example".to_owned(),
        hello_name: None,
        ca: None,
        inbound,
    });
    let channel = |id: &str| (id.to_owned(), ChannelConfig { providers: vec![id.to_owned()] });
    let [app, email] = CHANNELS;
    DeliveryConfig {
        providers: BTreeMap::from([(app.to_owned(), webhook), (email.to_owned(), relay)]),
        channels: CHANNELS.into_iter().map(channel).collect(),
        ..DeliveryConfig::default()
    }
}
