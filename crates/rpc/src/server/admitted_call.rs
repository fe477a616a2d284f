//! A client's call that has passed access control. Access is rechecked periodically while the request or response is
//! streaming, so revoking an API key also ends its open calls.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use baton_model::access::{AccessError, AccessRequirement, Principal, Role};
use baton_model::text_id::KeyName;
use baton_ports::gatekeeper::{Gatekeeper, IncomingCall};
use http_body::Frame;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, Sleep, sleep, sleep_until};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::http::HeaderMap;

use super::budget::CallMemory;
use crate::status::RpcError;

/// How often an open call's access is rechecked. Including its replication to this node, a revocation takes effect
/// within a second.
const RECHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The caller and limits of an admitted call. Requests from clients carry it as an `Arc` extension; requests from other
/// nodes do not.
pub struct AdmittedCall {
    pub(super) gatekeeper: Arc<dyn Gatekeeper>,
    /// The method, credentials and connection details with which access is rechecked.
    pub(super) incoming: IncomingCall,
    /// The authenticated caller.
    pub principal: Principal,
    /// How long the request of a unary call may take to arrive.
    pub(super) request_timeout: Duration,
    /// The call's part of the port's memory budget.
    pub(crate) memory: Arc<CallMemory>,
    /// Counts a streaming call against the limit on open streams, until it is dropped.
    pub(super) _stream_permit: Option<OwnedSemaphorePermit>,
}

impl AdmittedCall {
    /// Returns the secret of the API key with which the call was admitted, if any.
    pub fn secret(&self) -> Option<&str> {
        self.incoming.key.as_deref().filter(|_| matches!(self.principal, Principal::Key(_)))
    }

    /// Returns the name of the caller's API key if that key lacks the `read` role.
    pub fn key_without_read<Q>(request: &tonic::Request<Q>) -> Option<KeyName> {
        match &request.extensions().get::<Arc<Self>>()?.principal {
            Principal::Key(key) if !key.has_role(Role::Read) => Some(key.name.clone()),
            _ => None,
        }
    }

    /// Returns whether the caller's roles satisfy `requirement`. Calls from other nodes always do.
    pub fn allows<Q>(request: &tonic::Request<Q>, requirement: AccessRequirement) -> bool {
        request.extensions().get::<Arc<Self>>().is_none_or(|call| call.principal.is_authorised(requirement))
    }

    /// Waits until the caller's rate limit allows one more message on a stream.
    pub(crate) async fn wait_for_rate_limit(&self) {
        while let Err(refusal @ AccessError::Rate { after, .. }) = self.gatekeeper.check_rate_limit(&self.principal) {
            self.gatekeeper.count_refusal(refusal.reason());
            sleep(after).await;
        }
    }

    /// Wraps a request body so that it fails when the caller loses access, or a unary request arrives too slowly.
    pub(super) fn watch_request(self: &Arc<Self>, body: Body) -> Body {
        self.watch(body, Err)
    }

    /// Wraps the response body of a streaming method so that it ends when the caller loses access, with the refusal in
    /// its trailers.
    pub(super) fn watch_response(self: &Arc<Self>, body: Body) -> Body {
        self.watch(body, |status| {
            let mut trailers = HeaderMap::new();
            status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
        })
    }

    fn watch(self: &Arc<Self>, body: Body, last_frame: LastFrame) -> Body {
        let started_at = Instant::now();
        Body::new(WatchedBody {
            body: Some(body),
            call: Arc::clone(self),
            last_frame,
            started_at,
            next_check: started_at + RECHECK_INTERVAL,
            timer: None,
        })
    }
}

/// Converts a refusal to the final item of a body: an error for a request, or trailers for a response.
type LastFrame = fn(Status) -> Result<Frame<Bytes>, Status>;

/// An HTTP body that rechecks its call's access while it is polled.
struct WatchedBody {
    /// `None` after a recheck has failed.
    body: Option<Body>,
    call: Arc<AdmittedCall>,
    last_frame: LastFrame,
    started_at: Instant,
    next_check: Instant,
    /// Wakes the task at `next_check`. Created only when the body is pending, because most requests arrive complete.
    timer: Option<Pin<Box<Sleep>>>,
}

impl WatchedBody {
    fn recheck(&mut self) -> Result<(), AccessError> {
        let now = Instant::now();
        let call = &self.call;
        if now < self.next_check || self.body.is_none() {
            return Ok(());
        }
        self.next_check = now + RECHECK_INTERVAL;
        self.timer = None;
        // Unary responses are not watched, so this timeout applies only to requests.
        if !call.incoming.method.is_stream && now >= self.started_at + call.request_timeout {
            return Err(AccessError::Slow);
        }
        call.gatekeeper.admit(&call.incoming).map(drop)
    }
}

impl http_body::Body for WatchedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        if let Err(refusal) = this.recheck() {
            this.body = None;
            this.call.gatekeeper.count_refusal(refusal.reason());
            return Poll::Ready(Some((this.last_frame)(RpcError::Access(refusal).into())));
        }
        let Some(body) = &mut this.body else { return Poll::Ready(None) };
        let frame = Pin::new(body).poll_frame(cx);
        if frame.is_pending()
            && this.timer.get_or_insert_with(|| Box::pin(sleep_until(this.next_check))).as_mut().poll(cx).is_ready()
        {
            cx.waker().wake_by_ref();
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }
}
