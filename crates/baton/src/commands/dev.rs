//! `baton dev`

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;

use baton_config::{
    ChannelConfig, Config, DeliveryConfig, LoadedConfig, NodeConfig, ProviderKind, ProviderSection, SmtpSecurity,
    TelemetryConfig, listen_address,
};
use baton_ctl::documents::DocumentSources;
use baton_ctl::{CliError, CliExit, ClusterConnection, Endpoints, ProcessEnv, current_context};
use baton_model::capabilities::OTHER_CHANNELS;
use jiff::Timestamp;
use serde_json::{Value, json};

use baton_temporary_cluster::{TemporaryCluster, temporary_directory};

/// A free local port, such as for the peer listener, which a single node does not use.
const ANY_PORT: ([u8; 4], u16) = ([127, 0, 0, 1], 0);

/// The default address of the public listener, which serves recipient pages and the Segment API.
const PUBLIC_ADDRESS: ([u8; 4], u16) = ([127, 0, 0, 1], 7403);

/// The default provider: every message becomes a line of a file.
const PROVIDER: &str = "file";

/// The keys that the environment cannot override, so that a temporary node keeps its own disk, providers and cluster.
const FIXED_KEYS: [&str; 12] = [
    "keys",
    "tls",
    "storage",
    "delivery",
    "cluster.bootstrap",
    "cluster.id",
    "cluster.join_token",
    "cluster.join_token_file",
    "cluster.seeds",
    "node.peer",
    "node.advertise_peer",
    "public.listen",
];

const DEFAULT_LOG_FILTER: &str = "warn,openraft=error";

/// Start a temporary cluster for local development.
#[derive(Debug, clap::Args)]
pub(crate) struct DevArgs {
    /// File or directory of documents to publish at startup
    #[arg(short = 'f', long = "file", value_name = "PATH")]
    documents: Vec<PathBuf>,
    /// File to write messages to [default: a file in the temporary directory]
    #[arg(long, value_name = "FILE")]
    messages: Option<PathBuf>,
    /// Channels whose messages are written to that file; `*` stands for all
    #[arg(long, value_name = "ID", value_delimiter = ',', default_value = OTHER_CHANNELS)]
    channels: Vec<String>,
    /// Node configuration whose `delivery` section is used, so that its providers send real messages
    ///
    /// Channels for which it has no provider are still written to the file.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["nodes", "smtp"])]
    providers: Option<PathBuf>,
    /// Mail server for the channel `email`, without TLS or a login, such as a local Mailpit at 127.0.0.1:1025
    #[arg(long, value_name = "ADDRESS", value_parser = listen_address)]
    smtp: Option<SocketAddr>,
    /// Start time (RFC 3339) of a test clock, which only `baton cluster advance-clock` moves
    #[arg(long, value_name = "TIME")]
    test_clock: Option<Timestamp>,
    /// Speed of customer time relative to real time [default: 1]
    ///
    /// At 86400, a day passes every second. Send events without a timestamp when you use this option.
    #[arg(
        long,
        value_name = "FACTOR",
        conflicts_with = "test_clock",
        value_parser = clap::value_parser!(u32).range(1..=1_000_000)
    )]
    time_scale: Option<u32>,
    /// Number of nodes; one runs in this process, several run as separate processes on free ports
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = super::demo::nodes())]
    nodes: u64,
    /// Listen address of the gRPC API, for a single node only [default: 127.0.0.1:7400]
    #[arg(long, value_name = "ADDRESS", value_parser = listen_address)]
    grpc: Option<SocketAddr>,
    /// Listen address of the console, health checks and metrics, for a single node only [default: 127.0.0.1:7402]
    #[arg(long, value_name = "ADDRESS", value_parser = listen_address)]
    http: Option<SocketAddr>,
    /// Log filter [default: warn,openraft=error]
    #[arg(long, value_name = "FILTER")]
    log: Option<String>,
}

impl DevArgs {
    pub(crate) async fn run(self, process_env: &ProcessEnv) -> Result<CliExit, CliError> {
        if self.nodes > 1 && (self.grpc.is_some() || self.http.is_some()) {
            let message = "--grpc and --http cannot be used with more than one node";
            return Err(CliError::usage(message, "omit --grpc and --http, so that each node picks free ports"));
        }
        let directory = temporary_directory("dev")?;
        let messages = self.messages.clone().unwrap_or_else(|| directory.path().join("messages.jsonl"));
        let config = self.config(messages.clone())?;
        super::start_logs(&config.telemetry)?;
        let _exporter = super::start_traces(&config)?;
        let pages = config.public.url.clone().unwrap_or_default();
        let count = usize::try_from(self.nodes).unwrap_or(1);
        let nodes = TemporaryCluster::start(config, count, directory.path(), &[]).await.map_err(|error| {
            let advice = "if a port is in use, choose another with --grpc and --http (port 0 picks a free port)";
            CliError::new(CliExit::Failed, format!("{error:#}"), advice)
        })?;
        let endpoints = nodes.endpoints().await;
        let http: Vec<String> = nodes.http().await.iter().map(|address| format!("http://{address}")).collect();
        let version = self.publish(&endpoints).await?;
        let version = version.map_or_default(|version| format!("documents version {version}\n"));
        let context = current_context(process_env).map_or_default(|name| {
            format!("Commands use the context `{name}`. To reach this cluster, set BATON_ENDPOINT={}\n", endpoints[0])
        });
        let text = format!(
            "gRPC      {}\nHTTP      {}\nconsole   {}/console\npublic    {pages}\nsocket    {}\nmessages  {}\n\
             {version}{context}Press Ctrl-C to stop the cluster and delete its data.\n",
            endpoints.join(","),
            http.join(","),
            http[0],
            nodes.socket(directory.path()).await,
            messages.display(),
        );
        // The output may be closed if the command runs in the background.
        let _ = io::stdout().lock().write_all(text.as_bytes());
        super::wait_for_stop_signal().await?;
        nodes.stop().await.map_err(|error| CliError::new(CliExit::Failed, format!("{error:#}"), ""))?;
        Ok(CliExit::Success)
    }

    /// Builds the configuration from this command's defaults, then the environment, then the flags.
    fn config(&self, messages: PathBuf) -> Result<Config, CliError> {
        let provider = ProviderSection {
            in_flight_max: 64,
            per_second: Some(10_000.0),
            timeout_seconds: 10,
            only_to: None,
            kind: ProviderKind::File { path: messages },
        };
        let channel = |id: &String| (id.clone(), ChannelConfig { providers: vec![PROVIDER.to_owned()] });
        let mut own = Config {
            node: NodeConfig { peer: ANY_PORT.into(), ..NodeConfig::default() },
            delivery: DeliveryConfig {
                providers: BTreeMap::from([(PROVIDER.to_owned(), provider.clone())]),
                channels: self.channels.iter().map(channel).collect(),
                ..DeliveryConfig::default()
            },
            telemetry: TelemetryConfig { filter: DEFAULT_LOG_FILTER.to_owned(), ..TelemetryConfig::default() },
            ..Config::default()
        };
        if let Some(server) = self.smtp {
            let kind = ProviderKind::Smtp {
                host: server.ip().to_string(),
                port: server.port(),
                security: SmtpSecurity::Plaintext,
                user: None,
                password: None,
                oauth: Box::default(),
                from: "baton@localhost".to_owned(),
                hello_name: None,
                ca: None,
                inbound: Box::default(),
            };
            own.delivery.providers.insert("smtp".to_owned(), ProviderSection { kind, in_flight_max: 4, ..provider });
            own.delivery.channels.insert("email".to_owned(), ChannelConfig { providers: vec!["smtp".to_owned()] });
        }
        let flags = [
            ("node.grpc", self.grpc.map(|address| json!(address))),
            ("node.http", self.http.map(|address| json!(address))),
            ("clock.test_start", self.test_clock.map(|start| json!(start))),
            ("clock.time_scale", self.time_scale.map(|scale| json!(scale))),
            ("telemetry.filter", self.log.as_ref().map(|filter| json!(filter))),
        ];
        let flags: Vec<(&str, Value)> = flags.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
        let is_own = |key: &str| FIXED_KEYS.iter().any(|own| key == *own || key.starts_with(&format!("{own}.")));
        let loaded = LoadedConfig::with_defaults(&own, |key| !is_own(key), &flags);
        let mut config = loaded.map_err(|error| super::config::refused(&error))?.config;
        // The defaults above are serialised, which would hide the secrets of real providers.
        if let Some(path) = &self.providers {
            let loaded = LoadedConfig::load(Some(path), &[]).map_err(|error| super::config::refused(&error))?;
            let defaults = std::mem::replace(&mut config.delivery, loaded.config.delivery);
            config.delivery.providers = defaults.providers.into_iter().chain(config.delivery.providers).collect();
            config.delivery.channels = defaults.channels.into_iter().chain(config.delivery.channels).collect();
        }
        let public = &mut config.public;
        public.listen = free_port(config.node.grpc == own.node.grpc);
        public.url = public.url.take().or_else(|| public.listen.map(|address| format!("http://{address}")));
        Ok(config)
    }

    async fn publish(&self, endpoints: &[String]) -> Result<Option<u64>, CliError> {
        if self.documents.is_empty() {
            return Ok(None);
        }
        let request = DocumentSources { files: self.documents.clone() }.apply_request()?;
        let connection = ClusterConnection::open(&Endpoints { urls: endpoints.to_vec() }).await?;
        let applied = connection.definitions().apply(request).await?;
        Ok(Some(applied.into_inner().version))
    }
}

/// Finds a free address for the public listener. The port is released at once, so another process could still take it.
/// Only a node on the default gRPC port (`is_usual`) therefore tries the default one.
fn free_port(is_usual: bool) -> Option<SocketAddr> {
    let wanted = is_usual.then_some(PUBLIC_ADDRESS).into_iter().chain([ANY_PORT]);
    wanted.map(SocketAddr::from).find_map(|address| TcpListener::bind(address).ok()?.local_addr().ok())
}
