//! The crates that may name each framework in `[dependencies]` and `[build-dependencies]`.
//!
//! Tests may use any framework, for example to act as the other side of a connection.

pub struct Framework {
    pub crates: &'static [&'static str],
    pub owners: &'static [&'static str],
}

#[rustfmt::skip]
pub const FRAMEWORKS: &[Framework] = &[
    row(&["actix", "actix-rt"],                                    &["baton-actors"]),
    row(&["openraft"],                                             &["baton-consensus"]),
    row(&["fjall", "lsm-tree", "sled"],                            &["baton-storage"]),
    row(&["prost-reflect", "prost-types"],                         &["baton-wire"]),
    // The load generator of the binary encodes a request once and stamps copies of it.
    row(&["prost"],                                                &["baton-wire", "baton-bench", "benches-core"]),
    // A node without a cluster serves one method of a service, so rpc decodes that request itself.
    row(&["tonic-prost"],                                          &["baton-wire", "baton-rpc", "baton-bench", "benches-core"]),
    row(&["protox", "tonic-prost-build"],                          &["baton-wire"]),
    // The client calls the public API. ctl and the binary build the requests that it sends.
    row(&["tonic"],                                                &["baton-wire", "baton-net", "baton-client", "baton-rpc", "baton-jobs", "baton-api", "baton-management", "baton-console", "baton-ctl", "baton-bench", "baton", "tests"]),
    row(&["tonic-types"],                                          &["baton-wire", "baton-client", "baton-rpc", "baton-ctl", "tests"]),
    row(&["tonic-health", "tonic-reflection"],                     &["baton-rpc"]),
    row(&["axum"],                                                 &["baton-console", "baton-http"]),
    row(&["multer", "tower-http"],                                 &["baton-http", "baton-console"]),
    row(&["maud"],                                                 &["baton-console", "baton-http"]),
    // The test sinks in providers receive webhooks and email.
    row(&["mailin"],                                               &["baton-providers"]),
    row(&["hyper"],                                                &["baton-providers", "tests"]),
    row(&["http-body-util"],                                       &["baton-providers", "baton-rpc", "tests"]),
    row(&["hyper-util"],                                           &["baton-providers", "baton-net", "tests"]),
    row(&["p256", "rcgen", "rustls-native-certs", "tokio-rustls"], &["baton-net"]),
    row(&["clap"],                                                 &["baton", "baton-bench", "baton-ctl", "baton-local-cluster", "xtask", "baton-files"]),
    row(&["clap_complete"],                                        &["baton"]),
    row(&["lettre", "standardwebhooks"],                           &["baton-providers"]),
    row(&["async-nats"],                                           &["baton-brokers", "tests"]),
    row(&["rdkafka"],                                              &["baton-brokers"]),
    // providers uses it for AWS signatures.
    row(&["object_store"],                                         &["baton-providers", "baton-backup"]),
    // backup uses reqwest for a container's credentials, and to choose the TLS of object_store.
    row(&["reqwest"],                                              &["baton-providers", "baton-backup", "baton-console"]),
    row(&["openidconnect"],                                        &["baton-console"]),
    row(&["cel", "regex"],                                         &["baton-rules"]),
    // journey parses Baton's documents, and importer those of other products. ctl only prints responses.
    row(&["serde-saphyr"],                                         &["baton-journey", "baton-importer", "baton-ctl"]),
    row(&["chrono", "cronexpr", "rrule"],                          &["baton-journey"]),
    row(&["mrml"],                                                 &["baton-templates"]),
    row(&["html5gum"],                                             &["baton-templates", "baton-mail"]),
    row(&["mail-parser"],                                          &["baton-mail"]),
    row(&["async-imap"],                                           &["baton-providers"]),
    row(&["age"],                                                  &["baton-backup"]),
    row(&["encoding_rs_io"],                                       &["baton-text"]),
    row(&["csv"],                                                  &["baton-wire", "baton-ctl", "baton-files"]),
    row(&["prometheus-client", "tracing-subscriber"],              &["baton-telemetry"]),
    row(&["opentelemetry", "opentelemetry_sdk"],                   &["baton-telemetry"]),
    row(&["opentelemetry-http", "opentelemetry-otlp"],             &["baton-telemetry"]),
    // Randomness enters through the real ports. Clients also generate message ids and retry jitter.
    row(&["rand"],                                                 &["baton-client", "baton-ctl", "baton", "baton-testkit"]),
    row(&["uuid"],                                                 &["baton-client", "baton-control", "baton-delivery", "baton-api", "baton-management", "baton-jobs", "baton-ingress", "baton-backup", "baton-ctl", "baton", "baton-testkit"]),
    // Library crates use typed errors.
    row(&["anyhow"],                                               &["baton-node", "baton-ctl", "baton-temporary-cluster", "baton-bench", "baton", "baton-scenario", "xtask"]),
    row(&["proc-macro2", "syn"],                                   &["baton-macros", "xtask"]),
    row(&["pulldown-cmark"],                                       &["baton-journey", "xtask"]),
    row(&["proptest"],                                             &["baton-testkit"]),
    row(&["hdrhistogram", "plotters"],                             &["baton-bench"]),
    // Tests only.
    row(&["libtest-mimic"],                                        &[]),
];

const fn row(crates: &'static [&'static str], owners: &'static [&'static str]) -> Framework {
    Framework { crates, owners }
}
