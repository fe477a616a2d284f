//! OpenTelemetry spans.
//!
//! A task carries its [`Trace`] implicitly. Queues and actors carry it as a value. If tracing is off or the call is not
//! sampled, a [`Trace`] and a [`Span`] are null pointers, and attributes are not formatted.
//!
//! Invariant: spans contain no personal data. They are therefore separate from logs, and take no text from an event, a
//! customer or a provider's response.

mod exporter;

use std::fmt::Display;
use std::sync::{Arc, OnceLock};

use http::{HeaderMap, HeaderName};
use opentelemetry::propagation::TextMapPropagator;
use opentelemetry::trace::{Span as _, SpanBuilder, SpanContext, SpanKind, Status, TraceContextExt};
use opentelemetry::{Context, KeyValue};
use opentelemetry_http::{HeaderExtractor, HeaderInjector};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::{SdkTracer, Span as SdkSpan};

pub use self::exporter::TraceExporter;

static TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// Set once an [`TraceExporter`] has started.
static TRACER: OnceLock<SdkTracer> = OnceLock::new();

tokio::task_local! {
    static CURRENT: Trace;
}

/// A position in a sampled trace, which can be the parent of spans. The default is not traced.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trace(Option<Arc<SpanContext>>);

/// An operation in progress. It ends when it is dropped.
#[derive(Debug, Default)]
pub struct Span(Option<Box<SdkSpan>>);

impl Trace {
    /// The trace of the enclosing [`scope`](Self::scope) or [`sync_scope`](Self::sync_scope).
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    /// Makes this the current trace while a future runs.
    pub fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, future)
    }

    /// Makes this the current trace while a function runs.
    pub fn sync_scope<T>(self, run: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self, run)
    }

    /// Starts a span for work on this node.
    pub fn child(&self, name: &'static str) -> Span {
        self.context().map_or_default(|parent| Span::start(name, SpanKind::Internal, &parent))
    }

    /// Starts a span for a request to another process.
    pub fn client(&self, name: &'static str) -> Span {
        self.context().map_or_default(|parent| Span::start(name, SpanKind::Client, &parent))
    }

    /// The W3C header with which another process continues this trace.
    pub fn headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        if let Some(context) = self.context() {
            TraceContextPropagator::new().inject_context(&context, &mut HeaderInjector(&mut headers));
            headers.remove("tracestate");
        }
        headers
    }

    fn context(&self) -> Option<Context> {
        self.0.as_deref().map(|span| Context::new().with_remote_span_context(span.clone()))
    }
}

impl Span {
    /// Starts the span of an incoming request. Its `traceparent` decides whether it is sampled, or else the configured
    /// ratio does.
    pub fn server(name: &'static str, headers: &HeaderMap) -> Self {
        if TRACER.get().is_none() {
            return Self::default();
        }
        // Some vendors put a user id into `tracestate`, so it is left behind.
        let parent = headers.get(&TRACEPARENT).map(|value| (TRACEPARENT.clone(), value.clone())).into_iter().collect();
        Self::start(name, SpanKind::Server, &TraceContextPropagator::new().extract(&HeaderExtractor(&parent)))
    }

    /// The position of this span, for its children.
    pub fn trace(&self) -> Trace {
        Trace(self.0.as_ref().map(|span| Arc::new(span.span_context().clone())))
    }

    /// Sets an attribute, which must not be personal data.
    pub fn set(&mut self, key: &'static str, value: impl Display) {
        if let Some(span) = &mut self.0 {
            span.set_attribute(KeyValue::new(key, value.to_string()));
        }
    }

    /// Marks the operation as failed.
    pub fn fail(&mut self, kind: &'static str) {
        self.set("error.type", kind);
        if let Some(span) = &mut self.0 {
            span.set_status(Status::error(kind));
        }
    }

    fn start(name: &'static str, kind: SpanKind, parent: &Context) -> Self {
        let start = |tracer| SpanBuilder::from_name(name).with_kind(kind).start_with_context(tracer, parent);
        Self(TRACER.get().map(start).filter(SdkSpan::is_recording).map(Box::new))
    }
}
