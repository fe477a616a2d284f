//! The actions that forms perform. Submitting a form twice is harmless.

use axum::http::StatusCode;
use baton_model::conversation::AgentAction;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::admin::v1::set_kill_switch_request::Scope;
use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;

use crate::api::with_timeout;
use crate::components::forms::PageContext;
use crate::downloads;
use crate::editor::starters;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::customer::contact;
use crate::pages::publish::PUBLISH_TIMEOUT;
use crate::pages::{
    PageResponse, access, conversations, customers, journey, learning, library, proposal, publish, retry_all,
};
use crate::visitor::ConsoleVisitor;

/// An action that a user triggers by posting a form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FormAction {
    Pause,
    Resume,
    Merge,
    Erase,
    AddCustomer,
    EditCustomer,
    Subscribe,
    AddTag,
    RemoveTag,
    CorrectAddress,
    Unsubscribe,
    LiftSuppression,
    Export,
    CreateDraft,
    RollOut,
    Archive,
    EndJourney,
    Resend,
    Retry,
    Drop,
    Approve,
    Reject,
    EnableKillSwitch,
    DisableKillSwitch,
    Publish,
    ApproveProposal,
    RejectProposal,
    Review,
    Fit,
    RestoreFit,
    ApplyPlan,
    CancelOperation,
    PauseBalancer,
    ResumeBalancer,
    PauseBroadcast,
    ResumeBroadcast,
    CancelBroadcast,
    RetryAll,
    SetUp,
    DeleteImage,
    DeletePool,
    DeleteSegment,
    CreateKey,
    RevokeKey,
    Conversation(AgentAction),
}

impl FormAction {
    const ALL: [Self; 49] = [
        Self::Conversation(AgentAction::Take),
        Self::Conversation(AgentAction::Release),
        Self::Conversation(AgentAction::Reply),
        Self::Conversation(AgentAction::Note),
        Self::Conversation(AgentAction::Close),
        Self::SetUp,
        Self::DeleteImage,
        Self::DeletePool,
        Self::DeleteSegment,
        Self::CreateKey,
        Self::RevokeKey,
        Self::PauseBroadcast,
        Self::ResumeBroadcast,
        Self::CancelBroadcast,
        Self::RetryAll,
        Self::Pause,
        Self::Resume,
        Self::Merge,
        Self::Erase,
        Self::AddCustomer,
        Self::EditCustomer,
        Self::Subscribe,
        Self::AddTag,
        Self::RemoveTag,
        Self::CorrectAddress,
        Self::Unsubscribe,
        Self::LiftSuppression,
        Self::Export,
        Self::CreateDraft,
        Self::RollOut,
        Self::Archive,
        Self::EndJourney,
        Self::Resend,
        Self::Retry,
        Self::Drop,
        Self::Approve,
        Self::Reject,
        Self::EnableKillSwitch,
        Self::DisableKillSwitch,
        Self::Publish,
        Self::ApproveProposal,
        Self::RejectProposal,
        Self::Review,
        Self::Fit,
        Self::RestoreFit,
        Self::ApplyPlan,
        Self::CancelOperation,
        Self::PauseBalancer,
        Self::ResumeBalancer,
    ];

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|action| action.name() == name)
    }

    /// Returns the last segment of the URL that the form is posted to.
    pub(crate) fn name(self) -> &'static str {
        self.metadata().0
    }

    /// Returns the path of the gRPC method that the action calls.
    pub(crate) fn method(self) -> &'static str {
        self.metadata().1
    }

    /// Returns the confirmation that the next page shows.
    pub(crate) fn success_message(self) -> &'static str {
        self.metadata().2
    }

    /// Returns the name, the gRPC method and the success message.
    fn metadata(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Pause => ("pause", "/baton.v1.CustomerService/Pause", "The customer is paused."),
            Self::Resume => ("resume", "/baton.v1.CustomerService/Resume", "The customer is no longer paused."),
            Self::Merge => ("merge", "/baton.v1.CustomerService/Merge", "The customers were merged."),
            Self::Erase => ("erase", "/baton.v1.CustomerService/Erase", "The customer was erased."),
            Self::AddCustomer => ("add-customer", "/baton.v1.ContactService/Import", "The customer was added."),
            Self::Subscribe => ("subscribe", "/baton.v1.ContactService/Import", "The consent is recorded."),
            Self::EditCustomer => {
                ("edit-customer", "/baton.v1.CustomerService/UpdateContact", "The changes are saved.")
            }
            Self::AddTag => ("add-tag", "/baton.v1.CustomerService/UpdateContact", "The tag was added."),
            Self::RemoveTag => ("remove-tag", "/baton.v1.CustomerService/UpdateContact", "The tag was removed."),
            Self::CorrectAddress => ("correct", "/baton.v1.CustomerService/UpdateContact", "The address is corrected."),
            Self::Unsubscribe => ("unsubscribe", "/baton.v1.CustomerService/UpdateContact", "The opt-out is recorded."),
            Self::LiftSuppression => ("lift", "/baton.v1.SuppressionService/Lift", "The bounce is lifted."),
            Self::Export => ("export", "/baton.v1.CustomerService/StartExport", "The export is recorded."),
            Self::CreateDraft => ("create", "/baton.v1.DraftService/Save", "The draft is saved."),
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
            Self::Conversation(action) => conversations::action_metadata(action),
            Self::SetUp => ("set-up", "/baton.v1.DefinitionService/Apply", "Saved and published."),
            Self::DeleteImage => ("delete-image", "/baton.v1.ImageService/Delete", "The image is deleted."),
            Self::DeletePool => ("delete-pool", "/baton.v1.CodeService/Delete", "The pool is deleted."),
            Self::DeleteSegment => ("delete-segment", "/baton.v1.DefinitionService/Delete", "The segment was deleted."),
            Self::CreateKey => ("create-key", "/baton.admin.v1.AccessService/CreateKey", "The key was created."),
            Self::RevokeKey => ("revoke-key", "/baton.admin.v1.AccessService/RevokeKey", "The key was revoked."),
            Self::Drop => ("drop", "/baton.v1.MessageService/Drop", "The message was dropped."),
            Self::Approve => ("approve", "/baton.v1.ApprovalService/Decide", "Approved. The journey continues."),
            Self::Reject => ("reject", "/baton.v1.ApprovalService/Decide", "Rejected. The journey continues."),
            Self::EnableKillSwitch => {
                ("hold", "/baton.admin.v1.ClusterService/SetKillSwitch", "The journey is paused.")
            }
            Self::DisableKillSwitch => {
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
            Self::CancelOperation => {
                ("cancel", "/baton.admin.v1.ClusterService/CancelOperation", "The operation is being cancelled.")
            }
            Self::PauseBalancer => ("rest", "/baton.admin.v1.ClusterService/PauseBalancer", "The balancer is paused."),
            Self::ResumeBalancer => {
                ("balance", "/baton.admin.v1.ClusterService/ResumeBalancer", "The balancer has resumed.")
            }
        }
    }
}

/// Performs the action of a submitted form. Most actions then redirect to `back`.
pub(crate) async fn perform(
    visitor: &ConsoleVisitor,
    form: &PageUrl,
    mut back: PageUrl,
) -> Result<PageResponse, ConsoleError> {
    let act = FormAction::from_name(&form.page)
        .ok_or_else(|| ConsoleError::new(StatusCode::NOT_FOUND, "this form does not exist"))?;
    let context = PageContext { visitor, page: &back };
    let api = &visitor.api;
    let workspace = 0;
    let by = visitor.name.clone();
    let customer_id = form.get_owned("customer");
    let id = form.get_owned("id");
    let reason = form.get_owned("reason");
    match act {
        FormAction::Pause => {
            let mut until = None;
            if let Ok(hours) = form.get("hours").parse::<u16>() {
                let now =
                    instant::from_pb(api.customer(&customer_id).await?.time.unwrap_or_default()).unwrap_or_default();
                until = now.checked_add(SignedDuration::from_hours(hours.into())).ok().map(instant::to_pb);
            }
            api.customers().pause(pb::PauseCustomerRequest { workspace, customer_id, by, reason, until }).await?;
        }
        FormAction::Resume => {
            drop(api.customers().resume(pb::ResumeCustomerRequest { workspace, customer_id, by }).await?);
        }
        FormAction::Conversation(action) => {
            return Box::pin(conversations::perform(context, form, action)).await;
        }
        FormAction::SetUp => Box::pin(crate::pages::start::save::save(visitor, form)).await?,
        FormAction::DeleteImage => drop(api.images().delete(pb::DeleteImageRequest { workspace, id, by }).await?),
        FormAction::DeletePool => drop(api.codes().delete(pb::DeletePoolRequest { workspace, pool: id, by }).await?),
        FormAction::DeleteSegment => Box::pin(library::delete_segment(visitor, &id)).await?,
        FormAction::CreateKey => return Box::pin(access::create(context, form)).await,
        FormAction::RevokeKey => drop(api.access().revoke_key(admin::RevokeKeyRequest { by, name: id }).await?),
        FormAction::Merge => return Box::pin(merge(visitor, form)).await,
        FormAction::Erase => {
            let suppress = !form.get("suppress").is_empty();
            let request = pb::EraseCustomerRequest { workspace, customer_id, by, reason, suppress, dry_run: false };
            let remaining = api.customers().erase(request).await?.into_inner().remaining_customers;
            if !remaining.is_empty() {
                return Ok(PageResponse::Page(contact::remaining_after_erasure(&remaining)));
            }
            back = PageUrl::new("customers");
        }
        FormAction::EndJourney => {
            let key = form.get_owned("key");
            api.journeys()
                .end_journey(pb::EndJourneyRequest { workspace, customer_id, journey: id, key, by, reason })
                .await?;
        }
        FormAction::Resend | FormAction::Retry => back = send_again(visitor, form, act).await?.unwrap_or(back),
        FormAction::CorrectAddress | FormAction::Unsubscribe | FormAction::LiftSuppression => {
            return Box::pin(contact::perform(visitor, form, act)).await;
        }
        FormAction::AddCustomer | FormAction::Subscribe => {
            return Box::pin(customers::add::submit(context, form, act)).await;
        }
        FormAction::EditCustomer => return Box::pin(customers::edit::submit(context, form)).await,
        FormAction::AddTag | FormAction::RemoveTag => {
            return Box::pin(customers::tagging::submit(context, form, act)).await;
        }
        FormAction::Export => {
            return Ok(PageResponse::Download(Box::pin(downloads::export(visitor, &customer_id, reason)).await?));
        }
        FormAction::CreateDraft => return Ok(PageResponse::Redirect(Box::pin(starters::create(visitor, form)).await?)),
        FormAction::RollOut | FormAction::Archive => Box::pin(journey::perform(visitor, form, act)).await?,
        FormAction::PauseBroadcast | FormAction::ResumeBroadcast | FormAction::CancelBroadcast => {
            Box::pin(journey::sending::perform(visitor, form, act)).await?;
        }
        FormAction::RetryAll => return Box::pin(retry_all::submit(context, form)).await,
        FormAction::Drop => {
            api.messages().drop(pb::DropMessageRequest { workspace, customer_id, message_id: id, by }).await?;
        }
        FormAction::Approve | FormAction::Reject => decide_approval(visitor, form, act == FormAction::Approve).await?,
        FormAction::Publish => return Box::pin(publish::submit(context, form)).await,
        FormAction::ApproveProposal | FormAction::RejectProposal | FormAction::Review => {
            Box::pin(review(visitor, form, act)).await?;
        }
        FormAction::Fit | FormAction::RestoreFit => Box::pin(learning::perform(visitor, form, act)).await?,
        FormAction::EnableKillSwitch | FormAction::DisableKillSwitch => {
            set_kill_switch(visitor, form, act == FormAction::DisableKillSwitch).await?;
        }
        FormAction::ApplyPlan => {
            api.cluster().apply_plan(admin::ApplyPlanRequest { version: form.number("id"), by }).await?;
            back = PageUrl::new("cluster");
        }
        FormAction::CancelOperation => {
            drop(api.cluster().cancel_operation(admin::CancelOperationRequest { id: form.number("id"), by }).await?);
        }
        FormAction::PauseBalancer => drop(
            api.cluster()
                .pause_balancer(admin::PauseBalancerRequest { by, reason, duration_ms: duration_ms(form) })
                .await?,
        ),
        FormAction::ResumeBalancer => drop(api.cluster().resume_balancer(admin::ResumeBalancerRequest { by }).await?),
    }
    Ok(PageResponse::Redirect(back.with("done", act.name())))
}

/// Resends or retries the message that a form names, and returns the page of the new message if there is one.
pub(crate) async fn send_again(
    visitor: &ConsoleVisitor,
    form: &PageUrl,
    action: FormAction,
) -> Result<Option<PageUrl>, ConsoleError> {
    let mut messages = visitor.api.messages();
    let workspace = 0;
    let by = visitor.name.clone();
    let [customer_id, message_id, reason, request_id] =
        ["customer", "id", "reason", "request"].map(|name| form.get_owned(name));
    let new = if action == FormAction::Resend {
        let request = pb::ResendMessageRequest { workspace, customer_id, message_id, by, reason, request_id };
        messages.resend(request).await?.into_inner().message
    } else {
        messages
            .retry(pb::RetryMessageRequest { workspace, customer_id, message_id, by, reason })
            .await?
            .into_inner()
            .message
    };
    Ok(new.map(|new| PageUrl::message(&new.customer_id, &new.id)))
}

/// Merges two customers. If the merge is still in progress, redirects to its preview, which reports that.
async fn merge(visitor: &ConsoleVisitor, form: &PageUrl) -> Result<PageResponse, ConsoleError> {
    let id = form.get("customer");
    let from = form.get("from");
    let request = pb::MergeCustomersRequest {
        workspace: 0,
        customer_id: id.to_owned(),
        from_customer_id: from.to_owned(),
        by: visitor.name.clone(),
        reason: form.get_owned("reason"),
        dry_run: false,
    };
    let response = visitor.api.customers().merge(request).await?.into_inner();
    match response.state.as_str() {
        "merged" => Ok(PageResponse::Redirect(PageUrl::customer(id).with("done", FormAction::Merge.name()))),
        "in_progress" => Ok(PageResponse::Redirect(PageUrl::new("merge").with("customer", id).with("from", from))),
        _ => {
            let message = format!("the merge was refused (`{}`): {}", response.reason, response.message);
            Err(ConsoleError::new(StatusCode::BAD_REQUEST, &message))
        }
    }
}

async fn decide_approval(visitor: &ConsoleVisitor, form: &PageUrl, approves: bool) -> Result<(), ConsoleError> {
    let (answer, choice) = if approves {
        (pb::ApprovalAnswer::Approve, form.get_owned("choice"))
    } else {
        (pb::ApprovalAnswer::Reject, String::new())
    };
    let request = pb::DecideApprovalRequest {
        workspace: 0,
        customer_id: form.get_owned("customer"),
        approval_id: form.get_owned("id"),
        answer: answer.into(),
        by: visitor.name.clone(),
        reason: form.get_owned("reason"),
        // A choice that a person has made has full confidence.
        confidence: f64::from(!choice.is_empty()),
        choice,
    };
    visitor.api.approvals().decide(request).await?;
    Ok(())
}

pub(crate) async fn review(visitor: &ConsoleVisitor, form: &PageUrl, action: FormAction) -> Result<(), ConsoleError> {
    let mut proposals = visitor.api.proposals();
    let by = visitor.name.clone();
    let request =
        pb::DecideProposalRequest { workspace: 0, number: form.number("id"), by, comment: form.get_owned("comment") };
    match action {
        FormAction::ApproveProposal => {
            // The time may have passed while the page was open.
            if form.get("late").is_empty()
                && visitor.api.proposal(request.number).await?.details.as_ref().is_some_and(proposal::is_late)
            {
                let message = "Nothing was published, because the broadcast’s time has passed and customers can miss \
                               it. Choose “Edit as a draft” to change the time, or tick “Approve although its time \
                               has passed”.";
                return Err(ConsoleError::new(StatusCode::BAD_REQUEST, message));
            }
            proposals.approve(with_timeout(PUBLISH_TIMEOUT, request)).await?;
        }
        FormAction::RejectProposal => drop(proposals.reject(request).await?),
        _ => drop(proposals.review(with_timeout(PUBLISH_TIMEOUT, pb::ReviewRequest::default())).await?),
    }
    Ok(())
}

/// Turns a kill switch on or off. The form's `id` is the scope as the API prints it, such as `journey welcome`.
async fn set_kill_switch(visitor: &ConsoleVisitor, form: &PageUrl, off: bool) -> Result<(), ConsoleError> {
    let scope = match form.get("id").split_once(' ') {
        Some(("journey", journey)) => Some(Scope::Journey(journey.to_owned())),
        Some(("channel", channel)) => Some(Scope::Channel(channel.to_owned())),
        _ => (form.get("id") == "everything").then_some(Scope::Everything(true)),
    };
    let request = admin::SetKillSwitchRequest {
        by: visitor.name.clone(),
        scope,
        off,
        reason: form.get_owned("reason"),
        duration_ms: duration_ms(form),
    };
    visitor.api.cluster().set_kill_switch(request).await?;
    Ok(())
}

fn duration_ms(form: &PageUrl) -> i64 {
    i64::from(form.number::<u16>("hours")) * 3_600_000
}
