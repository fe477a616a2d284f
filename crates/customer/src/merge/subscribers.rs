//! Keeps a customer's [`IdentityStatus`], and asks for the work on their addresses: those get the customer's opt-outs,
//! and a *provisional* customer who has one is merged once this customer has proven it.

use std::sync::Arc;

use baton_governance::destination;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::conversation::AgentAction;
use baton_model::event::EventOrigin;
use baton_model::event::{EventKind, MESSAGE_RECEIVED, UNVERIFIED_MESSAGE_RECEIVED};
use baton_model::format::DataFormat;
use baton_model::history::StoredEvent;
use baton_model::identity::{IdentityStatus, MergeMode, is_from_visitor};
use baton_model::inbox::DISMISSED;
use baton_model::permission::StatementBasis;
use baton_model::profile::Profile;
use baton_model::suppression::LIFTED;
use baton_model::survey::SURVEY_ANSWERED;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};

use super::{CrossCustomerRequest, CrossCustomerTask};
use crate::profile::{consent, subscription};
use crate::turn::Turn;
use crate::{HistoryInput, HistoryRow};

const EMAIL: &str = "email";
const VERIFIED: &str = "email_verified";

/// What the sender of an event knows about its customer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sender {
    /// The sign-up form or an import of contacts, which knows only an address.
    Subscription,
    /// An import of contacts whose row has both the id and the address.
    ContactWithId,
    /// A server, which knows the id and vouches for the address that it states.
    Server,
    /// A signed browser or a `Send`, which knows the id, but whose address anyone may have typed.
    IdOnly,
    /// The customer, who has followed a confirmation link that went to their email address.
    Confirmation,
    /// A provider, which knows only the address from which a stranger has written.
    FirstMessage,
    /// Baton itself, a support agent or a stranger.
    Other,
}

impl Sender {
    fn of(event: &StoredEvent, traits: &Fields) -> Self {
        let name = event.name.as_str();
        // A service may pass on what a recipient has done.
        let is_passed_on =
            [MESSAGE_RECEIVED, UNVERIFIED_MESSAGE_RECEIVED, SURVEY_ANSWERED, LIFTED, DISMISSED].contains(&name);
        let is_statement = [consent::CHANGED, subscription::CHANGED].contains(&name);
        match event.origin() {
            EventOrigin::FirstMessage => Self::FirstMessage,
            _ if is_passed_on || is_from_visitor(&event.context) => Self::Other,
            _ if AgentAction::from_event(&event.name, &event.context).is_some() => Self::Other,
            EventOrigin::Confirmation(ChannelKind::Email) => Self::Confirmation,
            EventOrigin::Send | EventOrigin::SignedBrowser => Self::IdOnly,
            EventOrigin::SignUpForm | EventOrigin::ContactByAddress => Self::Subscription,
            EventOrigin::ContactById => Self::ContactWithId,
            EventOrigin::Service | EventOrigin::Import if event.kind == EventKind::Group => Self::IdOnly,
            // The past orders of contacts without ids are imported under their addresses, and staff record a
            // subscriber's choices under the only id that they have.
            EventOrigin::Import if !traits.contains_key(EMAIL) => Self::Other,
            _ if traits.is_empty() && (event.historical || is_statement) => Self::Other,
            EventOrigin::Service | EventOrigin::Import => Self::Server,
            _ => Self::Other,
        }
    }
}

/// Updates the status after an event, whose `traits` are already in the profile.
pub(crate) fn observe(turn: &mut Turn<'_>, event: &StoredEvent, traits: &Fields) {
    let profile = &turn.state.profile;
    let is_settled = !turn.id.may_be_provisional() && traits.is_empty() && !event.historical;
    if (is_settled && event.origin().confirmed_on().is_none()) || !is_tracked(turn) {
        return;
    }
    let sender = Sender::of(event, traits);
    // An earlier event may have been a service's, before statuses were recorded.
    if matches!(sender, Sender::Subscription | Sender::FirstMessage)
        && profile.identity == IdentityStatus::Unknown
        && turn.log.has_before(event.number)
    {
        return;
    }
    let status = status_after(turn.id, profile, sender, event, traits);
    let is_proven = status == IdentityStatus::Proven;
    let status = if is_proven && !turn.supports(DataFormat::PROVEN_CLAIMS) { IdentityStatus::Claimed } else { status };
    if status != profile.identity {
        Arc::make_mut(&mut turn.state.profile).identity = status;
        // An import has already looked the address up, and starts the merge itself.
        turn.output.links_subscribers |=
            is_proven && sender != Sender::ContactWithId && turn.environment.settings.merge.mode == MergeMode::On;
    }
}

/// Ends the claim on an address that a new profile replaces, and notes opt-outs that its addresses must get.
pub(crate) fn observe_profile(turn: &mut Turn<'_>, after: &mut Profile) {
    let before = &turn.state.profile;
    let can_claim = is_tracked(turn) && !after.identity.is_provisional();
    if can_claim {
        end_claim_if_moved(turn.id, before, after);
    }
    let has_changed = |name| before.traits.get(name) != after.traits.get(name);
    let has_news = after.opt_outs().ne(before.opt_outs())
        || (after.opt_outs().next().is_some() && (has_changed(EMAIL) || has_changed("phone")));
    turn.output.links_subscribers |= has_news && (can_claim || turn.supports(DataFormat::LISTED_OPT_OUTS));
}

/// Returns the request that the decision needs, if any.
pub(crate) fn request(turn: &Turn<'_>) -> Option<CrossCustomerRequest> {
    let profile = turn.output.links_subscribers.then_some(&turn.state.profile)?;
    let emails: Vec<_> = email_of(&profile.traits)
        .into_iter()
        .chain(profile.former_emails())
        .map(|email| email.as_str().to_owned())
        .collect();
    let country = turn.environment.settings.default_country.as_deref();
    let phone = destination::from_profile(&Channel::placeholder(ChannelKind::Sms), profile, country);
    let phone = phone.map(|destination| destination.address.text);
    let is_listed_by_id = turn.supports(DataFormat::LISTED_OPT_OUTS)
        && profile.statements().any(|stated| stated.authority != StatementBasis::Unticked);
    (!emails.is_empty() || phone.is_some() || is_listed_by_id).then(|| CrossCustomerRequest {
        customer: turn.id.clone(),
        other: turn.id.clone(),
        task: CrossCustomerTask::LinkSubscribers { emails, phone, number: turn.input, at: turn.at },
    })
}

/// Whether only the history can tell the status. Data format 10 records a proven claim like any other.
pub fn needs_history(profile: &Profile) -> bool {
    profile.identity == IdentityStatus::Unknown
        || (profile.identity == IdentityStatus::Claimed && is_verified(&profile.traits))
}

/// Derives a status that [is not recorded](needs_history) from the customer's history, oldest input first.
pub fn identity_from_history(id: &CustomerId, current: &Profile, history: &[HistoryRow]) -> IdentityStatus {
    let mut profile = Profile::default();
    for row in history {
        let HistoryInput::Event { event, traits, .. } = &row.input else { continue };
        // Inputs that were stored below format 10 mark neither the rows of contacts nor signed browser events.
        let is_contact = event.kind == EventKind::Identify
            && event.origin() == EventOrigin::Import
            && traits.get(EMAIL).and_then(Value::as_str) == Some(id.as_str());
        let sender = match Sender::of(event, traits) {
            Sender::Server if is_contact => Sender::Subscription,
            Sender::Server if ["page", "screen"].iter().any(|field| event.context.contains(field)) => Sender::IdOnly,
            sender => sender,
        };
        let before = profile.clone();
        let relevant = traits.iter().filter(|(name, _)| [EMAIL, VERIFIED].contains(&name.as_str()));
        profile.update_traits(relevant.filter(|_| event.kind != EventKind::Group), event.occurred_at);
        end_claim_if_moved(id, &before, &mut profile);
        profile.identity = status_after(id, &profile, sender, event, traits);
    }
    // The event that created the customer may have expired, but their statements have not.
    let has_subscribed =
        || current.statements().any(|it| it.confirmed_on.is_some() || !it.authority.proves_recipient_action());
    let has_same_email = email_of(&profile.traits) == email_of(&current.traits);
    match profile.identity {
        IdentityStatus::Proven if has_same_email => IdentityStatus::Proven,
        _ if current.identity == IdentityStatus::Claimed => IdentityStatus::Claimed,
        IdentityStatus::Unknown if id.may_be_provisional() && has_subscribed() => IdentityStatus::Provisional,
        IdentityStatus::Claimed | IdentityStatus::Proven if !has_same_email => IdentityStatus::Unclaimed,
        status => status,
    }
}

fn status_after(
    id: &CustomerId,
    profile: &Profile,
    sender: Sender,
    event: &StoredEvent,
    traits: &Fields,
) -> IdentityStatus {
    let status = profile.identity;
    let states_email = || email_of(traits).is_some_and(|email| Some(email) == email_of(&profile.traits));
    let states_verified = traits.contains_key(VERIFIED) && is_unverified(traits) == is_unverified(&profile.traits);
    let was_stated = matches!(status, IdentityStatus::Unverified | IdentityStatus::Claimed | IdentityStatus::Proven);
    let is_new = status == IdentityStatus::Unknown && id.may_be_provisional();
    match sender {
        Sender::FirstMessage if is_new => IdentityStatus::Sender,
        Sender::Subscription if is_new => IdentityStatus::Provisional,
        Sender::Confirmation if !is_new && !status.is_provisional() && confirms_email(event, profile) => {
            IdentityStatus::Proven
        }
        Sender::FirstMessage | Sender::Subscription | Sender::Confirmation | Sender::Other => status,
        // A browser can set the trait too, so only the server's own value verifies an address.
        Sender::Server | Sender::ContactWithId if was_stated && !states_verified => status,
        Sender::Server | Sender::ContactWithId if was_stated || sender == Sender::ContactWithId || states_email() => {
            if is_unverified(&profile.traits) {
                IdentityStatus::Unverified
            } else if is_verified(&profile.traits)
                && (status == IdentityStatus::Proven || verifies_email(event, traits, profile))
            {
                IdentityStatus::Proven
            } else {
                IdentityStatus::Claimed
            }
        }
        _ if id.may_be_provisional() && !was_stated => IdentityStatus::Unclaimed,
        _ => status,
    }
}

/// Whether a confirmation is for the email address that the customer has now.
fn confirms_email(event: &StoredEvent, profile: &Profile) -> bool {
    let confirmed =
        event.properties.text("address").and_then(|address| LookupAddress::new(AddressKind::Email, address));
    confirmed.is_some() && confirmed == email_of(&profile.traits)
}

/// Whether an event verifies the email address that the customer has now, and not an earlier one.
fn verifies_email(event: &StoredEvent, traits: &Fields, profile: &Profile) -> bool {
    let is_current = match email_of(traits) {
        Some(stated) => Some(stated) == email_of(&profile.traits),
        None => profile.address_since(EMAIL) <= Some(event.occurred_at),
    };
    is_current && is_verified(traits)
}

fn end_claim_if_moved(id: &CustomerId, before: &Profile, after: &mut Profile) {
    // Whether a first address makes the customer provisional depends on its event.
    let is_undecided = after.identity == IdentityStatus::Unknown && id.may_be_provisional();
    if !is_undecided
        && !after.identity.is_provisional()
        && before.traits.get(EMAIL) != after.traits.get(EMAIL)
        && email_of(&before.traits) != email_of(&after.traits)
    {
        after.identity = IdentityStatus::Unclaimed;
    }
}

/// Whether `email_verified` is true.
pub fn is_verified(traits: &Fields) -> bool {
    verification(traits) == Some(true)
}

fn is_unverified(traits: &Fields) -> bool {
    verification(traits) == Some(false)
}

/// Reads `email_verified`, also as databases and files write it.
fn verification(traits: &Fields) -> Option<bool> {
    match traits.get(VERIFIED)? {
        Value::Bool(is_verified) => Some(*is_verified),
        Value::Int(number @ (0 | 1)) => Some(*number == 1),
        Value::String(text) => match text.trim().to_ascii_lowercase().as_str() {
            "true" | "t" | "yes" | "1" => Some(true),
            "false" | "f" | "no" | "0" => Some(false),
            _ => None,
        },
        _ => None,
    }
}

fn is_tracked(turn: &Turn<'_>) -> bool {
    !turn.id.is_visitor() && !turn.id.is_sign_up()
}

fn email_of(traits: &Fields) -> Option<LookupAddress> {
    LookupAddress::from_traits(AddressKind::Email, traits)
}
