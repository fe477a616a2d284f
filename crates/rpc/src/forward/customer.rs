//! Calls about one customer: answered by the node that leads the customer's shard, which the reply names.

use std::future::Future;

use baton_model::ids::ShardId;
use baton_model::text_id::CustomerId;
use baton_ports::routing::{PeerNode, RETRY_WITHOUT_LEADER, Route};
use baton_wire::pb::v1 as pb;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Extensions, Request, Response, Status};

use super::{ALIAS_HOPS_MAX, Forwarder, PeerError};
use crate::deadline::{CALL_MAX, Deadline};
use crate::request::{RequestError, check_workspace, customer};
use crate::status::{Failure, merged_into};

/// The metadata of a reply that names who leads the customer's shard: `<node>;<grpc address>;<shard>`.
pub(crate) const OWNER_KEY: &str = "baton-owner";

/// A request that names one customer.
pub trait AboutCustomer {
    /// Whom.
    fn customer(&self) -> Result<CustomerId, RequestError>;

    /// Whether it is a question whose answer may be stale.
    fn may_be_stale(&self) -> bool;

    /// Makes it a request about another customer.
    fn redirect(&mut self, customer: &CustomerId);
}

/// Declares requests that name one customer.
macro_rules! about_customer {
    ($may_be_stale:expr; $($request:ident),*) => {
        $(impl AboutCustomer for pb::$request {
            fn customer(&self) -> Result<CustomerId, RequestError> {
                check_workspace(self.workspace)?;
                customer(&self.customer_id)
            }

            fn may_be_stale(&self) -> bool {
                let may_be_stale: fn(&Self) -> bool = $may_be_stale;
                may_be_stale(self)
            }

            fn redirect(&mut self, customer: &CustomerId) {
                self.customer_id = customer.to_string();
            }
        })*
    };
}

about_customer!(|question| question.stale; GetCustomerRequest, TimelineRequest, ExplainRequest);
about_customer!(
    |_| false;
    PauseCustomerRequest, ResumeCustomerRequest, ListMessagesRequest, ReportOutcomeRequest, RetryMessageRequest,
    DropMessageRequest, ResendMessageRequest, GetMessageContentRequest, EndJourneyRequest, DecideApprovalRequest,
    SimulateRequest, PreviewTemplateRequest, ExportCustomerRequest, EraseCustomerRequest, AllowCustomerRequest,
    ListErasuresRequest, MergeCustomersRequest, RecommendRequest, SendMessageRequest,
    GetConversationRequest,
    ConversationAction, StartExportRequest,
    UpdateContactRequest
);

impl Forwarder {
    /// Answers a call about one customer, `here` or `there`: by the leader, or by any replica if it may be stale. A call about an
    /// alias is answered for its primary.
    pub async fn ask_owner<Q: AboutCustomer + Clone, A, H, P>(
        &self,
        request: Request<Q>,
        here: impl Fn(Q, CustomerId) -> H,
        there: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, Failure>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let (metadata, _, mut message) = request.into_parts();
        let mut hops = if self.forwards() { ALIAS_HOPS_MAX } else { 0 };
        loop {
            let request = Request::from_parts(metadata.clone(), Extensions::default(), message.clone());
            let reply = self.ask_as_named(request, &here, &there).await;
            let Some(primary) = reply.as_ref().err().and_then(merged_into).filter(|_| hops > 0) else { return reply };
            message.redirect(&primary);
            hops -= 1;
        }
    }

    async fn ask_as_named<Q: AboutCustomer + Clone, A, H, P>(
        &self,
        request: Request<Q>,
        here: impl FnOnce(Q, CustomerId) -> H,
        there: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, Failure>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let customer = request.get_ref().customer().map_err(Failure::from)?;
        if !(request.get_ref().may_be_stale() && self.forwards()) {
            return self.ask_leader_of(customer, request, here, there).await;
        }
        let deadline = Deadline::of(request.metadata(), CALL_MAX).map_err(Failure::from)?;
        let holders = self.routing.holders(self.routing.shard_of(&customer));
        if holders.contains(&self.routing.here()) {
            return tell(None, within(deadline, Box::pin(here(request.into_inner(), customer))).await);
        }
        tell(None, self.ask_holder(&holders, deadline, request.into_inner(), there).await)
    }

    /// Answers a call by the leader of that customer's shard.
    pub async fn ask_leader_of<Q, A, H, P>(
        &self,
        customer: CustomerId,
        request: Request<Q>,
        here: impl FnOnce(Q, CustomerId) -> H,
        there: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, Failure>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let shard = self.routing.shard_of(&customer);
        self.ask_leader(shard, request, |request| here(request, customer), there).await
    }

    /// Answers a call by the leader of that shard.
    pub async fn ask_leader<Q, A, H, P>(
        &self,
        shard: ShardId,
        request: Request<Q>,
        here: impl FnOnce(Q) -> H,
        there: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, Failure>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let deadline = Deadline::of(request.metadata(), CALL_MAX).map_err(Failure::from)?;
        let request = request.into_inner();
        let route = if self.forwards() { self.routing.shard(shard) } else { Route::Here };
        let route = self.once_led(route, shard, deadline).await;
        let owner = self.owner(shard, &route);
        let answer = match route {
            Route::Here => within(deadline, Box::pin(here(request))).await,
            Route::Peer(node) => self.peer(node).ask(deadline, request, there).await.map_err(Failure::from),
            Route::NoLeader { reason, after } => Err(PeerError::NoLeader { reason, after }.into()),
        };
        tell(owner, answer)
    }

    /// Asks the first of those nodes that can be reached.
    pub async fn ask_holder<Q: Clone, A, P>(
        &self,
        holders: &[PeerNode],
        deadline: Deadline,
        request: Q,
        there: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<A, Failure>
    where
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let mut error =
            PeerError::NoLeader { reason: "no node has the shard yet".to_owned(), after: RETRY_WITHOUT_LEADER };
        for holder in holders {
            match self.peer(holder.clone()).ask(deadline, request.clone(), &there).await {
                Err(not_reached @ PeerError::NotReached { .. }) => error = not_reached,
                answer => return answer.map_err(Failure::from),
            }
        }
        Err(error.into())
    }

    /// The owner as a reply names it. Other nodes know it already.
    fn owner(&self, shard: ShardId, route: &Route) -> Option<AsciiMetadataValue> {
        let node = match route {
            Route::Here if self.forwards() => &self.routing.here(),
            Route::Peer(node) => node,
            Route::Here | Route::NoLeader { .. } => return None,
        };
        let PeerNode { node, grpc_address, .. } = node;
        // An address that is no metadata cannot be called either.
        format!("{node};{grpc_address};{shard}").parse().ok()
    }
}

async fn within<A>(deadline: Deadline, here: impl Future<Output = Result<A, Failure>>) -> Result<A, Failure> {
    deadline.bound(here).await?
}

/// Puts the owner into a reply, be it an answer or an error.
fn tell<A>(owner: Option<AsciiMetadataValue>, answer: Result<A, Failure>) -> Result<Response<A>, Status> {
    let mut reply = answer.map(Response::new).map_err(Status::from);
    if let Some(owner) = owner {
        let metadata = match &mut reply {
            Ok(response) => response.metadata_mut(),
            Err(status) => status.metadata_mut(),
        };
        metadata.insert(OWNER_KEY, owner);
    }
    reply
}
