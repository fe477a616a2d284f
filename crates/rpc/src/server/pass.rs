//! A call that was admitted. While its request or its answers flow it is admitted again and again, so that it ends with its key.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use baton_model::access::{AccessError, AccessRequirement, Principal, Role};
use baton_model::text_id::KeyName;
use baton_ports::gatekeeper::{Gatekeeper, Visit};
use http_body::Frame;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, Sleep, sleep, sleep_until};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::http::HeaderMap;

use crate::status::Failure;

/// Between two looks at the key of an open call: with the time that a revocation takes to the node, less than a second.
const ADMIT_EVERY: Duration = Duration::from_millis(250);

/// An admitted call of a service or a person. Its request has it as an extension, in an `Arc`.
pub struct Pass {
    pub(super) gatekeeper: Arc<dyn Gatekeeper>,
    pub(super) visit: Visit,
    /// Who calls.
    pub principal: Principal,
    /// How long the request of a unary call may take to arrive.
    pub(super) request_max: Duration,
    /// Its place among the streams.
    pub(super) _place: Option<OwnedSemaphorePermit>,
}

impl Pass {
    /// The secret of the API key by which the call was admitted.
    pub fn secret(&self) -> Option<&str> {
        self.visit.key.as_deref().filter(|_| matches!(self.principal, Principal::Key(_)))
    }

    /// The API key of a call whose caller may not read customers.
    pub fn key_without_read<Q>(request: &tonic::Request<Q>) -> Option<KeyName> {
        match &request.extensions().get::<Arc<Self>>()?.principal {
            Principal::Key(key) if !key.has_role(Role::Read) => Some(key.name.clone()),
            _ => None,
        }
    }

    /// Whether the caller's roles allow that. Nodes may do everything.
    pub fn allows<Q>(request: &tonic::Request<Q>, need: AccessRequirement) -> bool {
        request.extensions().get::<Arc<Self>>().is_none_or(|pass| pass.principal.is_authorised(need))
    }

    /// Waits until the caller's rate has room for one more message of a stream.
    pub(crate) async fn paced(&self) {
        while let Err(refusal @ AccessError::Rate { after, .. }) = self.gatekeeper.pace(&self.principal) {
            self.gatekeeper.count(refusal.reason());
            sleep(after).await;
        }
    }

    /// A request that fails once the call is not admitted any more.
    pub(super) fn watch_request(self: &Arc<Self>, body: Body) -> Body {
        self.watch(body, Err)
    }

    /// Answers that end with the refusal as their status.
    pub(super) fn watch_response(self: &Arc<Self>, body: Body) -> Body {
        self.watch(body, |status| {
            let mut trailers = HeaderMap::new();
            status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
        })
    }

    fn watch(self: &Arc<Self>, body: Body, last_frame: LastFrame) -> Body {
        let began = Instant::now();
        Body::new(Watched {
            body: Some(body),
            pass: Arc::clone(self),
            last_frame,
            began,
            due: began + ADMIT_EVERY,
            alarm: None,
        })
    }
}

type LastFrame = fn(Status) -> Result<Frame<Bytes>, Status>;

struct Watched {
    /// `None` once it was refused.
    body: Option<Body>,
    pass: Arc<Pass>,
    last_frame: LastFrame,
    began: Instant,
    /// The next look.
    due: Instant,
    /// Set only while the body waits: most requests are there at once.
    alarm: Option<Pin<Box<Sleep>>>,
}

impl Watched {
    fn look(&mut self) -> Result<(), AccessError> {
        let now = Instant::now();
        let pass = &self.pass;
        if now < self.due || self.body.is_none() {
            return Ok(());
        }
        self.due = now + ADMIT_EVERY;
        self.alarm = None;
        if !pass.visit.method.is_stream && now >= self.began + pass.request_max {
            return Err(AccessError::Slow);
        }
        pass.gatekeeper.admit(&pass.visit).map(drop)
    }
}

impl http_body::Body for Watched {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        if let Err(refusal) = this.look() {
            this.body = None;
            this.pass.gatekeeper.count(refusal.reason());
            return Poll::Ready(Some((this.last_frame)(Failure::Access(refusal).into())));
        }
        let Some(body) = &mut this.body else { return Poll::Ready(None) };
        let frame = Pin::new(body).poll_frame(cx);
        if frame.is_pending()
            && this.alarm.get_or_insert_with(|| Box::pin(sleep_until(this.due))).as_mut().poll(cx).is_ready()
        {
            cx.waker().wake_by_ref();
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }
}
