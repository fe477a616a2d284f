//! The actions that forms perform. Submitting a form twice is harmless.

use axum::http::StatusCode;
use baton_model::conversation::AgentAction;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::admin::v1::set_kill_switch_request::Scope;
use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;

use crate::address::Address;
use crate::api::within;
use crate::downloads;
use crate::editor::starters;
use crate::pages::customer::contact;
use crate::pages::publish::PUBLISH_MAX;
use crate::pages::{Shown, conversations, journey, learning, proposal, publish, retry_all};
use crate::parts::forms::Forms;
use crate::problem::Problem;
use crate::visitor::Visitor;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Act {
    Pause,
    Resume,
    Merge,
    Erase,
    Correct,
    Unsubscribe,
    Lift,
    Export,
    Create,
    RollOut,
    Archive,
    EndJourney,
    Resend,
    Retry,
    Drop,
    Approve,
    Reject,
    Hold,
    Release,
    Publish,
    ApproveProposal,
    RejectProposal,
    Review,
    Fit,
    RestoreFit,
    ApplyPlan,
    Cancel,
    PauseBalancer,
    ResumeBalancer,
    PauseBroadcast,
    ResumeBroadcast,
    CancelBroadcast,
    RetryAll,
    SetUp,
    DeleteImage,
    Converse(AgentAction),
}

impl Act {
    const ALL: [Self; 40] = [
        Self::Converse(AgentAction::Take),
        Self::Converse(AgentAction::Release),
        Self::Converse(AgentAction::Reply),
        Self::Converse(AgentAction::Note),
        Self::Converse(AgentAction::Close),
        Self::SetUp,
        Self::DeleteImage,
        Self::PauseBroadcast,
        Self::ResumeBroadcast,
        Self::CancelBroadcast,
        Self::RetryAll,
        Self::Pause,
        Self::Resume,
        Self::Merge,
        Self::Erase,
        Self::Correct,
        Self::Unsubscribe,
        Self::Lift,
        Self::Export,
        Self::Create,
        Self::RollOut,
        Self::Archive,
        Self::EndJourney,
        Self::Resend,
        Self::Retry,
        Self::Drop,
        Self::Approve,
        Self::Reject,
        Self::Hold,
        Self::Release,
        Self::Publish,
        Self::ApproveProposal,
        Self::RejectProposal,
        Self::Review,
        Self::Fit,
        Self::RestoreFit,
        Self::ApplyPlan,
        Self::Cancel,
        Self::PauseBalancer,
        Self::ResumeBalancer,
    ];

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|act| act.name() == name)
    }

    /// The end of its address.
    pub(crate) fn name(self) -> &'static str {
        self.row().0
    }

    /// What it calls.
    pub(crate) fn method(self) -> &'static str {
        self.row().1
    }

    /// What the next page says.
    pub(crate) fn done(self) -> &'static str {
        self.row().2
    }

    fn row(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Pause => ("pause", "/baton.v1.CustomerService/Pause", "The customer is paused."),
            Self::Resume => ("resume", "/baton.v1.CustomerService/Resume", "The customer is no longer paused."),
            Self::Merge => ("merge", "/baton.v1.CustomerService/Merge", "The customers were merged."),
            Self::Erase => ("erase", "/baton.v1.CustomerService/Erase", "The customer was erased."),
            Self::Correct => ("correct", "/baton.v1.CustomerService/UpdateContact", "The address is corrected."),
            Self::Unsubscribe => ("unsubscribe", "/baton.v1.CustomerService/UpdateContact", "The opt-out is recorded."),
            Self::Lift => ("lift", "/baton.v1.SuppressionService/Lift", "The bounce is lifted."),
            Self::Export => ("export", "/baton.v1.CustomerService/StartExport", "The export is recorded."),
            Self::Create => ("create", "/baton.v1.DraftService/Save", "The draft is saved."),
            Self::RollOut => ("roll-out", "/baton.v1.DefinitionService/RollOut", "The variant is rolled out."),
            Self::Archive => {
                ("archive", "/baton.v1.DefinitionService/Delete", "Archived. No more customers can enter.")
            }
            Self::EndJourney => {
                ("end", "/baton.v1.JourneyService/EndJourney", "The journey has ended for this customer.")
            }
            Self::Resend => ("resend", "/baton.v1.MessageService/Resend", "This is the new message."),
            Self::Retry => ("retry", "/baton.v1.MessageService/Retry", "The message will be retried."),
            Self::PauseBroadcast => ("pause-broadcast", "/baton.v1.BroadcastService/Pause", "The broadcast is paused."),
            Self::ResumeBroadcast => {
                ("resume-broadcast", "/baton.v1.BroadcastService/Resume", "The broadcast is resumed.")
            }
            Self::CancelBroadcast => {
                ("cancel-broadcast", "/baton.v1.BroadcastService/Cancel", "The broadcast is cancelled.")
            }
            Self::RetryAll => ("retry-all", "/baton.v1.MessageService/Retry", "The messages will be retried."),
            Self::Converse(action) => conversations::act_row(action),
            Self::SetUp => ("set-up", "/baton.v1.DefinitionService/Apply", "Saved and published."),
            Self::DeleteImage => ("delete-image", "/baton.v1.ImageService/Delete", "The image is deleted."),
            Self::Drop => ("drop", "/baton.v1.MessageService/Drop", "The message was dropped."),
            Self::Approve => ("approve", "/baton.v1.ApprovalService/Decide", "Approved. The journey continues."),
            Self::Reject => ("reject", "/baton.v1.ApprovalService/Decide", "Rejected. The journey continues."),
            Self::Hold => ("hold", "/baton.admin.v1.ClusterService/SetKillSwitch", "The journey is paused."),
            Self::Release => {
                ("release", "/baton.admin.v1.ClusterService/SetKillSwitch", "Resumed. Waiting work continues.")
            }
            Self::Publish => ("publish", "/baton.v1.DefinitionService/Apply", "Published."),
            Self::ApproveProposal => {
                ("approve-proposal", "/baton.v1.ProposalService/Approve", "Approved and published.")
            }
            Self::RejectProposal => ("reject-proposal", "/baton.v1.ProposalService/Reject", "The proposal is closed."),
            Self::Review => ("review", "/baton.v1.ProposalService/Review", "The review has run."),
            Self::Fit => ("fit", "/baton.v1.ModelService/Fit", "Fitted, and the guardrails were checked."),
            Self::RestoreFit => ("restore-fit", "/baton.v1.ModelService/Restore", "The fit is restored."),
            Self::ApplyPlan => ("apply", "/baton.admin.v1.ClusterService/ApplyPlan", "The plan has started."),
            Self::Cancel => {
                ("cancel", "/baton.admin.v1.ClusterService/CancelOperation", "The operation is being cancelled.")
            }
            Self::PauseBalancer => ("rest", "/baton.admin.v1.ClusterService/PauseBalancer", "The balancer is paused."),
            Self::ResumeBalancer => {
                ("balance", "/baton.admin.v1.ClusterService/ResumeBalancer", "The balancer has resumed.")
            }
        }
    }
}

/// Does what a form says, and gives the page that shows it.
pub(crate) async fn carry_out(visitor: &Visitor, form: &Address, mut back: Address) -> Result<Shown, Problem> {
    let act = Act::named(&form.page).ok_or_else(|| Problem::new(StatusCode::NOT_FOUND, "this form does not exist"))?;
    let api = &visitor.api;
    let workspace = 0;
    let by = visitor.name.clone();
    let customer_id = form.owned("customer");
    let id = form.owned("id");
    let reason = form.owned("reason");
    match act {
        Act::Pause => {
            let mut until = None;
            if let Ok(hours) = form.get("hours").parse::<u16>() {
                let now =
                    instant::from_pb(api.customer(&customer_id).await?.time.unwrap_or_default()).unwrap_or_default();
                until = now.checked_add(SignedDuration::from_hours(hours.into())).ok().map(instant::to_pb);
            }
            api.customers().pause(pb::PauseCustomerRequest { workspace, customer_id, by, reason, until }).await?;
        }
        Act::Resume => drop(api.customers().resume(pb::ResumeCustomerRequest { workspace, customer_id, by }).await?),
        Act::Converse(action) => {
            return Box::pin(conversations::act(Forms { visitor, page: &back }, form, action)).await;
        }
        Act::SetUp => Box::pin(crate::pages::start::save::save(visitor, form)).await?,
        Act::DeleteImage => drop(api.images().delete(pb::DeleteImageRequest { workspace, id, by }).await?),
        Act::Merge => return Box::pin(merge(visitor, form)).await,
        Act::Erase => {
            let suppress = !form.get("suppress").is_empty();
            let request = pb::EraseCustomerRequest { workspace, customer_id, by, reason, suppress, dry_run: false };
            api.customers().erase(request).await?;
            back = Address::of("customers");
        }
        Act::EndJourney => {
            let key = form.owned("key");
            api.journeys()
                .end_journey(pb::EndJourneyRequest { workspace, customer_id, journey: id, key, by, reason })
                .await?;
        }
        Act::Resend | Act::Retry => back = send_again(visitor, form, act).await?.unwrap_or(back),
        Act::Correct | Act::Unsubscribe | Act::Lift => return Box::pin(contact::act(visitor, form, act)).await,
        Act::Export => {
            return Ok(Shown::Download(Box::pin(downloads::export(visitor, &customer_id, Some(reason))).await?));
        }
        Act::Create => return Ok(Shown::Elsewhere(Box::pin(starters::create(visitor, form)).await?)),
        Act::RollOut | Act::Archive => Box::pin(journey::act(visitor, form, act)).await?,
        Act::PauseBroadcast | Act::ResumeBroadcast | Act::CancelBroadcast => {
            Box::pin(journey::sending::act(visitor, form, act)).await?;
        }
        Act::RetryAll => return Box::pin(retry_all::submit(Forms { visitor, page: &back }, form)).await,
        Act::Drop => {
            api.messages().drop(pb::DropMessageRequest { workspace, customer_id, message_id: id, by }).await?;
        }
        Act::Approve | Act::Reject => decide(visitor, form, act == Act::Approve).await?,
        Act::Publish => return Box::pin(publish::submit(Forms { visitor, page: &back }, form)).await,
        Act::ApproveProposal | Act::RejectProposal | Act::Review => Box::pin(review(visitor, form, act)).await?,
        Act::Fit | Act::RestoreFit => Box::pin(learning::act(visitor, form, act)).await?,
        Act::Hold | Act::Release => turn_switch(visitor, form, act == Act::Release).await?,
        Act::ApplyPlan => {
            api.cluster().apply_plan(admin::ApplyPlanRequest { version: form.number("id"), by }).await?;
            back = Address::of("cluster");
        }
        Act::Cancel => {
            drop(api.cluster().cancel_operation(admin::CancelOperationRequest { id: form.number("id"), by }).await?);
        }
        Act::PauseBalancer => drop(
            api.cluster()
                .pause_balancer(admin::PauseBalancerRequest { by, reason, duration_ms: duration_ms(form) })
                .await?,
        ),
        Act::ResumeBalancer => drop(api.cluster().resume_balancer(admin::ResumeBalancerRequest { by }).await?),
    }
    Ok(Shown::Elsewhere(back.with("done", act.name())))
}

/// Resends or retries the message that a form names, and returns the page of the new message if there is one.
pub(crate) async fn send_again(visitor: &Visitor, form: &Address, act: Act) -> Result<Option<Address>, Problem> {
    let mut messages = visitor.api.messages();
    let workspace = 0;
    let by = visitor.name.clone();
    let [customer_id, message_id, reason, request_id] =
        ["customer", "id", "reason", "request"].map(|name| form.owned(name));
    let new = if act == Act::Resend {
        let request = pb::ResendMessageRequest { workspace, customer_id, message_id, by, reason, request_id };
        messages.resend(request).await?.into_inner().message
    } else {
        messages
            .retry(pb::RetryMessageRequest { workspace, customer_id, message_id, by, reason })
            .await?
            .into_inner()
            .message
    };
    Ok(new.map(|new| Address::message(&new.customer_id, &new.id)))
}

/// A merge that is still in progress leads back to its preview, which says so.
async fn merge(visitor: &Visitor, form: &Address) -> Result<Shown, Problem> {
    let id = form.get("customer");
    let from = form.get("from");
    let request = pb::MergeCustomersRequest {
        workspace: 0,
        customer_id: id.to_owned(),
        from_customer_id: from.to_owned(),
        by: visitor.name.clone(),
        reason: form.owned("reason"),
        dry_run: false,
    };
    let response = visitor.api.customers().merge(request).await?.into_inner();
    match response.state.as_str() {
        "merged" => Ok(Shown::Elsewhere(Address::customer(id).with("done", Act::Merge.name()))),
        "in_progress" => Ok(Shown::Elsewhere(Address::of("merge").with("customer", id).with("from", from))),
        _ => {
            let message = format!("the merge was refused (`{}`): {}", response.reason, response.message);
            Err(Problem::new(StatusCode::BAD_REQUEST, &message))
        }
    }
}

async fn decide(visitor: &Visitor, form: &Address, approves: bool) -> Result<(), Problem> {
    let (answer, choice) = if approves {
        (pb::ApprovalAnswer::Approve, form.owned("choice"))
    } else {
        (pb::ApprovalAnswer::Reject, String::new())
    };
    let request = pb::DecideApprovalRequest {
        workspace: 0,
        customer_id: form.owned("customer"),
        approval_id: form.owned("id"),
        answer: answer.into(),
        by: visitor.name.clone(),
        reason: form.owned("reason"),
        // A person who chooses is sure.
        confidence: f64::from(!choice.is_empty()),
        choice,
    };
    visitor.api.approvals().decide(request).await?;
    Ok(())
}

pub(crate) async fn review(visitor: &Visitor, form: &Address, act: Act) -> Result<(), Problem> {
    let mut proposals = visitor.api.proposals();
    let by = visitor.name.clone();
    let request =
        pb::DecideProposalRequest { workspace: 0, number: form.number("id"), by, comment: form.owned("comment") };
    match act {
        Act::ApproveProposal => {
            // The time may have passed while the page was open.
            if form.get("late").is_empty()
                && visitor.api.proposal(request.number).await?.details.as_ref().is_some_and(proposal::is_late)
            {
                let message = "Nothing was published, because the broadcast’s time has passed and customers can miss it. \
                               Choose “Edit as a draft” to change the time, or tick “Approve although its time has passed”.";
                return Err(Problem::new(StatusCode::BAD_REQUEST, message));
            }
            proposals.approve(within(PUBLISH_MAX, request)).await?;
        }
        Act::RejectProposal => drop(proposals.reject(request).await?),
        _ => drop(proposals.review(within(PUBLISH_MAX, pb::ReviewRequest::default())).await?),
    }
    Ok(())
}

/// The form names the switch as the API tells it.
async fn turn_switch(visitor: &Visitor, form: &Address, off: bool) -> Result<(), Problem> {
    let scope = match form.get("id").split_once(' ') {
        Some(("journey", journey)) => Some(Scope::Journey(journey.to_owned())),
        Some(("channel", channel)) => Some(Scope::Channel(channel.to_owned())),
        _ => (form.get("id") == "everything").then_some(Scope::Everything(true)),
    };
    if off && scope == Some(Scope::Everything(true)) {
        let cluster = visitor.api.cluster().get_cluster(admin::GetClusterRequest {}).await?;
        // Turning it off would finish the catch-up, which cannot be undone and needs a preview.
        if let Some(finding) = cluster.get_ref().catch_up.and(baton_wire::catch_up::finding(cluster.get_ref())) {
            return Err(tonic::Status::failed_precondition(finding.text).into());
        }
    }
    let request = admin::SetKillSwitchRequest {
        by: visitor.name.clone(),
        scope,
        off,
        drop_before: None,
        reason: form.owned("reason"),
        duration_ms: duration_ms(form),
    };
    visitor.api.cluster().set_kill_switch(request).await?;
    Ok(())
}

fn duration_ms(form: &Address) -> i64 {
    i64::from(form.number::<u16>("hours")) * 3_600_000
}
