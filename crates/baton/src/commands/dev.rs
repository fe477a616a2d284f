//! `baton dev`

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;

use baton_config::{
    ChannelConfig, ClusterConfig, Config, DeliveryConfig, LoadedConfig, NodeConfig, ProviderKind, ProviderSection,
    SmtpSecurity, TelemetryConfig, listen_address,
};
use baton_ctl::documents::Sources;
use baton_ctl::{Connection, Endpoints, Exit, Failure};
use baton_model::identity::MergeMode;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::nodes::{Nodes, throwaway_folder};

/// The peers of one node alone: nobody calls there.
const ANY_PORT: ([u8; 4], u16) = ([127, 0, 0, 1], 0);

/// Where the pages for customers and the Segment API are, beside the node's other ports.
const PAGES: ([u8; 4], u16) = ([127, 0, 0, 1], 7403);

/// The default provider: every message becomes a line of a file.
const PROVIDER: &str = "file";

/// What a throwaway node has of its own, whatever the environment says: its disk, its providers, and the cluster that it is.
const OWN: [&str; 12] = [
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

/// What is logged unless somebody says otherwise.
const LOG: &str = "warn,openraft=error";

/// Start a temporary cluster for local development.
#[derive(Debug, clap::Args)]
pub(crate) struct Dev {
    /// File or directory of documents to publish at startup
    #[arg(short = 'f', long = "file", value_name = "PATH")]
    documents: Vec<PathBuf>,
    /// File to write messages to [default: a file in the temporary directory]
    #[arg(long, value_name = "FILE")]
    messages: Option<PathBuf>,
    /// Channels whose messages are written to that file
    #[arg(long, value_name = "ID", value_delimiter = ',', default_value = "email,sms,push,app,webhook,whatsapp")]
    channels: Vec<String>,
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

impl Dev {
    pub(crate) async fn run(self) -> Result<Exit, Failure> {
        if self.nodes > 1 && (self.grpc.is_some() || self.http.is_some()) {
            let message = "--grpc and --http cannot be used with more than one node";
            return Err(Failure::usage(message, "omit --grpc and --http, so that each node picks free ports"));
        }
        let folder = throwaway_folder("dev")?;
        let messages = self.messages.clone().unwrap_or_else(|| folder.path().join("messages.jsonl"));
        let config = self.config(messages.clone())?;
        super::start_logs(&config.telemetry)?;
        let _exporter = super::start_traces(&config)?;
        let pages = config.public.url.clone().unwrap_or_default();
        let count = usize::try_from(self.nodes).unwrap_or(1);
        let nodes = Nodes::start(config, count, folder.path(), &[]).await.map_err(|error| {
            let advice = "if a port is in use, choose another with --grpc and --http (port 0 picks a free port)";
            Failure::new(Exit::Failed, format!("{error:#}"), advice)
        })?;
        let endpoints = nodes.endpoints().await;
        let http: Vec<String> = nodes.http().await.iter().map(|address| format!("http://{address}")).collect();
        let version = self.publish(&endpoints).await?;
        let version = version.map(|version| format!("documents version {version}\n")).unwrap_or_default();
        let text = format!(
            "gRPC      {}\nHTTP      {}\nconsole   {}/console\npublic    {pages}\nsocket    {}\nmessages  {}\n\
             {version}Press Ctrl-C to stop the cluster and delete its data.\n",
            endpoints.join(","),
            http.join(","),
            http[0],
            nodes.socket(folder.path()).await,
            messages.display(),
        );
        // Whoever started it in the background does not read this.
        let _ = io::stdout().lock().write_all(text.as_bytes());
        super::until_asked_to_stop().await?;
        nodes.stop().await.map_err(|error| Failure::new(Exit::Failed, format!("{error:#}"), ""))?;
        Ok(Exit::Done)
    }

    /// What this command has from the start, then what the environment says, then its flags.
    fn config(&self, messages: PathBuf) -> Result<Config, Failure> {
        let provider = ProviderSection {
            in_flight_max: 64,
            per_second: Some(10_000.0),
            timeout_seconds: 10,
            kind: ProviderKind::File { path: messages },
        };
        let channel = |id: &String| (id.clone(), ChannelConfig { providers: vec![PROVIDER.to_owned()] });
        let mut own = Config {
            // Whoever names an address of a throwaway node means it.
            node: NodeConfig { peer: ANY_PORT.into(), insecure_plaintext: true, ..NodeConfig::default() },
            cluster: ClusterConfig { merge: MergeMode::On, ..ClusterConfig::default() },
            delivery: DeliveryConfig {
                providers: BTreeMap::from([(PROVIDER.to_owned(), provider.clone())]),
                channels: self.channels.iter().map(channel).collect(),
                ..DeliveryConfig::default()
            },
            telemetry: TelemetryConfig { filter: LOG.to_owned(), ..TelemetryConfig::default() },
            ..Config::default()
        };
        if let Some(server) = self.smtp {
            let kind = ProviderKind::Smtp {
                host: server.ip().to_string(),
                port: server.port(),
                security: SmtpSecurity::Plaintext,
                user: None,
                password: None,
                from: "baton@localhost".to_owned(),
                hello_name: None,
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
        let is_own = |key: &str| OWN.iter().any(|own| key == *own || key.starts_with(&format!("{own}.")));
        let loaded = LoadedConfig::with_defaults(&own, |key| !is_own(key), &flags);
        let mut config = loaded.map_err(|error| super::config::refused(&error))?.config;
        let public = &mut config.public;
        public.listen = free_port(config.node.grpc == own.node.grpc);
        public.url = public.url.take().or_else(|| public.listen.map(|address| format!("http://{address}")));
        Ok(config)
    }

    async fn publish(&self, endpoints: &[String]) -> Result<Option<u64>, Failure> {
        if self.documents.is_empty() {
            return Ok(None);
        }
        let files = Sources { files: self.documents.clone() }.read()?;
        let connection = Connection::open(&Endpoints { urls: endpoints.to_vec() }).await?;
        let request = pb::ApplyRequest { files, ..pb::ApplyRequest::default() };
        let applied = connection.definitions().apply(request).await?;
        Ok(Some(applied.into_inner().version))
    }
}

/// Where the world is served. The port is given back at once, so somebody else could still take it: nodes that are started beside each
/// other have other ports for gRPC, and leave the usual one alone.
fn free_port(is_usual: bool) -> Option<SocketAddr> {
    let wanted = is_usual.then_some(PAGES).into_iter().chain([ANY_PORT]);
    wanted.map(SocketAddr::from).find_map(|address| TcpListener::bind(address).ok()?.local_addr().ok())
}
