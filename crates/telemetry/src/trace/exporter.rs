//! Sends spans over OTLP/HTTP. It runs on its own thread, so a slow receiver delays no call.

use std::time::Duration;

use opentelemetry::trace::TracerProvider;
use opentelemetry::{Key, KeyValue, Value};
use opentelemetry_otlp::{ExporterBuildError, SpanExporter, WithExportConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::{ResourceDetector, SdkProvidedResourceDetector};
use opentelemetry_sdk::trace::{BatchConfigBuilder, BatchSpanProcessor, Sampler, SdkTracerProvider};

use super::TRACER;

/// The spans that can wait for export, enough for several calls of 1,000 events. Further spans are dropped.
const QUEUE_MAX: usize = 16_384;

/// How long a process that stops waits for its last spans to be exported.
const FLUSH_MAX: Duration = Duration::from_secs(2);

/// Exports the spans of this process until it is dropped.
pub struct TraceExporter(SdkTracerProvider);

impl TraceExporter {
    /// Whether `OTEL_SDK_DISABLED` turns tracing off, whatever the configuration says.
    pub fn is_disabled() -> bool {
        std::env::var("OTEL_SDK_DISABLED").is_ok_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// Turns tracing on. Call it once. `ratio` is the share of requests without a `traceparent` that are sampled.
    pub fn start(endpoint: &str, ratio: f64, instance: String) -> Result<Self, ExporterBuildError> {
        // The HTTP client needs a crypto provider. This fails only if one is already installed.
        #[expect(
            deprecated,
            reason = "TLS uses ring like all other cryptography, so it has no post-quantum key exchange"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let url = format!("{}/v1/traces", endpoint.trim_end_matches("/v1/traces"));
        let exporter = SpanExporter::builder().with_http().with_endpoint(url).build()?;
        let batches = BatchConfigBuilder::default().with_max_queue_size(QUEUE_MAX).build();
        let resource = Resource::builder().with_service_name(service_name()).with_attributes([
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new("service.instance.id", instance),
        ]);
        let provider = SdkTracerProvider::builder()
            .with_span_processor(BatchSpanProcessor::builder(exporter).with_batch_config(batches).build())
            .with_sampler(Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(ratio))))
            .with_resource(resource.build())
            .build();
        TRACER.get_or_init(|| provider.tracer("baton"));
        Ok(Self(provider))
    }
}

impl Drop for TraceExporter {
    fn drop(&mut self) {
        if let Err(error) = self.0.shutdown_with_timeout(FLUSH_MAX) {
            tracing::warn!(%error, "the last spans were not exported");
        }
    }
}

/// From `OTEL_SERVICE_NAME` or `OTEL_RESOURCE_ATTRIBUTES`, or else `baton`.
fn service_name() -> Value {
    let detected = SdkProvidedResourceDetector.detect().get(&Key::new("service.name"));
    detected.filter(|name| !name.as_str().starts_with("unknown_service")).unwrap_or_else(|| "baton".into())
}
