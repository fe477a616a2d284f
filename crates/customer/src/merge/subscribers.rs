//! Keeps a customer's [`IdentityStatus`], and asks for the work on *provisional* customers who have the same address:
//! they get this customer's opt-outs, and are merged once this customer has claimed the address.

use std::sync::Arc;

use baton_governance::destination;
use baton_journey::journey::JOURNEY_STARTED;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::confirmation::{SIGN_UP_ID_PREFIX, confirmed_on};
use baton_model::conversation::AgentAction;
use baton_model::event::{EventKind, FAN_OUT, IMPORTED, MESSAGE_RECEIVED, SUPPORT, UNVERIFIED_MESSAGE_RECEIVED};
use baton_model::history::StoredEvent;
use baton_model::identity::{BROWSER_KEY, IdentityStatus, MATCHED_BY, SubscriberMerging, is_from_visitor};
use baton_model::profile::Profile;
use baton_model::suppression::{BY_LINK, BY_OTHER_ID, BY_PAGE, LIFTED};
use baton_model::survey::SURVEY_ANSWERED;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};

use super::{CrossCustomerRequest, CrossCustomerTask};
use crate::profile::{consent, subscription};
use crate::turn::Turn;
use crate::unsigned::was_unsigned;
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
    /// A provider, which knows only the address from which a stranger has written.
    FirstMessage,
    /// Baton itself, a support agent or a stranger.
    Other,
}

impl Sender {
    fn of(event: &StoredEvent, traits: &Fields) -> Self {
        let context = &event.context;
        let id = event.message_id.as_str();
        let is_own_statement = event.properties.text("source").is_some_and(|source| {
            [BY_LINK, BY_PAGE].contains(&source) || source.starts_with(BY_OTHER_ID) || confirmed_on(source).is_some()
        });
        let is_own = is_own_statement
            || [MESSAGE_RECEIVED, UNVERIFIED_MESSAGE_RECEIVED, SURVEY_ANSWERED, LIFTED, baton_model::inbox::DISMISSED]
                .contains(&event.name.as_str())
            || context.contains(SUPPORT)
            || context.contains(FAN_OUT)
            || AgentAction::from_event(&event.name, context).is_some();
        let is_send = event.name.as_str() == JOURNEY_STARTED && id.starts_with("send:");
        let is_statement = [consent::CHANGED, subscription::CHANGED].contains(&event.name.as_str());
        match (context.contains(IMPORTED), context.text(MATCHED_BY)) {
            _ if event.name.as_str() == MESSAGE_RECEIVED && context.contains(MATCHED_BY) => Self::FirstMessage,
            _ if is_own || was_unsigned(event) || is_from_visitor(context) => Self::Other,
            _ if is_send || context.contains(BROWSER_KEY) || event.kind == EventKind::Group => Self::IdOnly,
            _ if id.starts_with(SIGN_UP_ID_PREFIX) => Self::Subscription,
            (true, Some("id")) => Self::ContactWithId,
            (true, Some(_)) => Self::Subscription,
            // The past orders of contacts without ids are imported under their addresses, and staff record a
            // subscriber's choices under the only id that they have.
            (true, None) if !traits.contains_key(EMAIL) => Self::Other,
            _ if traits.is_empty() && (event.historical || is_statement) => Self::Other,
            _ => Self::Server,
        }
    }
}

/// Updates the status after an event, whose `traits` are already in the profile.
pub(crate) fn observe(turn: &mut Turn<'_>, event: &StoredEvent, traits: &Fields) {
    let profile = &turn.state.profile;
    let is_settled = !turn.id.may_be_provisional() && traits.is_empty() && !event.historical;
    if is_settled || !is_tracked(turn) {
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
    let status = status_after(turn.id, profile, sender, traits);
    if status != profile.identity {
        Arc::make_mut(&mut turn.state.profile).identity = status;
        // An import has already looked the address up, and starts the merge itself.
        turn.output.links_subscribers |= status == IdentityStatus::Claimed
            && sender != Sender::ContactWithId
            && turn.environment.settings.merge.subscribers == SubscriberMerging::On;
    }
}

/// Ends the claim on an address that a new profile replaces, and notes opt-outs that others must get.
pub(crate) fn observe_profile(turn: &mut Turn<'_>, after: &mut Profile) {
    if !is_tracked(turn) || after.identity.is_provisional() {
        return;
    }
    let before = &turn.state.profile;
    end_claim_if_moved(turn.id, before, after);
    let has_changed = |name| before.traits.get(name) != after.traits.get(name);
    turn.output.links_subscribers |= after.opt_outs().next().is_some()
        && (has_changed(EMAIL) || has_changed("phone") || after.opt_outs().ne(before.opt_outs()));
}

/// Returns the request that the decision needs, if any.
pub(crate) fn request(turn: &Turn<'_>) -> Option<CrossCustomerRequest> {
    let profile = turn.output.links_subscribers.then_some(&turn.state.profile)?;
    let emails: Vec<_> = email_of(&profile.traits)
        .into_iter()
        .chain(profile.former_emails())
        .map(|email| email.as_str().to_owned())
        .collect();
    let phone = profile.opt_outs().next().and_then(|_| {
        let country = turn.environment.settings.default_country.as_deref();
        Some(destination::from_profile(&Channel::placeholder(ChannelKind::Sms), profile, country)?.address.text)
    });
    (!emails.is_empty() || phone.is_some()).then(|| CrossCustomerRequest {
        customer: turn.id.clone(),
        other: turn.id.clone(),
        task: CrossCustomerTask::LinkSubscribers { emails, phone, number: turn.input, at: turn.at },
    })
}

/// Derives a status that is not recorded from the customer's history, oldest input first.
pub fn identity_from_history(id: &CustomerId, current: &Profile, history: &[HistoryRow]) -> IdentityStatus {
    let mut profile = Profile::default();
    for row in history {
        let HistoryInput::Event { event, traits, .. } = &row.input else { continue };
        // Inputs that were stored below format 10 mark neither the rows of contacts nor signed browser events.
        let is_contact = event.kind == EventKind::Identify
            && event.context.contains(IMPORTED)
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
        profile.identity = status_after(id, &profile, sender, traits);
    }
    // The event that created the customer may have expired, but their statements have not.
    let has_subscribed =
        || current.statements().any(|it| it.confirmed_on().is_some() || !it.authority.proves_recipient_action());
    match profile.identity {
        IdentityStatus::Unknown if id.may_be_provisional() && has_subscribed() => IdentityStatus::Provisional,
        IdentityStatus::Claimed if email_of(&profile.traits) != email_of(&current.traits) => IdentityStatus::Unclaimed,
        status => status,
    }
}

fn status_after(id: &CustomerId, profile: &Profile, sender: Sender, traits: &Fields) -> IdentityStatus {
    let status = profile.identity;
    let states_email = || email_of(traits).is_some_and(|email| Some(email) == email_of(&profile.traits));
    let states_verified = traits.contains_key(VERIFIED) && is_unverified(traits) == is_unverified(&profile.traits);
    let was_stated = matches!(status, IdentityStatus::Unverified | IdentityStatus::Claimed);
    let is_new = status == IdentityStatus::Unknown && id.may_be_provisional();
    match sender {
        Sender::FirstMessage if is_new => IdentityStatus::Sender,
        Sender::Subscription if is_new => IdentityStatus::Provisional,
        Sender::FirstMessage | Sender::Subscription | Sender::Other => status,
        // A browser can set the trait too, so only the server's own value verifies an address.
        Sender::Server | Sender::ContactWithId if was_stated && !states_verified => status,
        Sender::Server | Sender::ContactWithId if was_stated || sender == Sender::ContactWithId || states_email() => {
            if is_unverified(&profile.traits) {
                IdentityStatus::Unverified
            } else {
                IdentityStatus::Claimed
            }
        }
        _ if id.may_be_provisional() && !was_stated => IdentityStatus::Unclaimed,
        _ => status,
    }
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

/// Whether `email_verified` is false, also as databases and files write that.
pub fn is_unverified(traits: &Fields) -> bool {
    match traits.get(VERIFIED) {
        Some(Value::String(text)) => ["false", "f", "no", "0"].iter().any(|no| text.trim().eq_ignore_ascii_case(no)),
        value => matches!(value, Some(Value::Bool(false) | Value::Int(0))),
    }
}

fn is_tracked(turn: &Turn<'_>) -> bool {
    !turn.id.is_visitor() && !turn.id.is_sign_up()
}

fn email_of(traits: &Fields) -> Option<LookupAddress> {
    LookupAddress::from_traits(AddressKind::Email, traits)
}
