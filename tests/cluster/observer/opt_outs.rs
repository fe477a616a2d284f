//! Recipients who opt out or are erased shortly before their messages are due, each by another route.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use ring::hmac;
use serde_json::json;
use tests::curl::{curl, public_address};
use tests::events::track;
use tokio::time::{Instant, sleep};

use super::campaign::{CampaignChannel, RECIPIENTS, TestCampaign, customer, first_id, is_acknowledged};
use super::merges::sign_in;
use super::providers::{CampaignProviders, PER_SECOND, PUBLIC_URL, TWILIO_TOKEN};

/// How often a recipient tries before giving up.
const TRIES: usize = 8;

/// A recipient opts out when the campaign is so many recipients before them: a few seconds.
const HEAD_START: usize = 3 * PER_SECOND;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OptOutRoute {
    StopReply,
    OptOutCommand,
    SuppressionAdd,
    SuppressionImport,
    SubscriptionEvent,
    OneClick,
    PreferencePage,
    Bounce,
    /// Another customer with the same address complains.
    ComplaintOfTwin,
    /// Another customer with the same email address and phone number unsubscribes.
    OneClickOfTwin,
    Erasure,
    /// The messages belong to a visitor, who signs in. The customer is erased at once, whether or not the merge is
    /// complete.
    ErasureDuringMerge,
}

/// An opt-out that Baton has acknowledged.
#[derive(Debug)]
pub(super) struct AcknowledgedOptOut {
    pub(super) recipient: usize,
    pub(super) route: OptOutRoute,
    /// From the first attempt until the acknowledgement.
    pub(super) lasted: Range<Instant>,
}

impl OptOutRoute {
    const OPT_OUTS: [Self; 10] = [
        Self::StopReply,
        Self::OptOutCommand,
        Self::SuppressionAdd,
        Self::SuppressionImport,
        Self::SubscriptionEvent,
        Self::OneClick,
        Self::PreferencePage,
        Self::Bounce,
        Self::ComplaintOfTwin,
        Self::OneClickOfTwin,
    ];

    const ERASURES: [Self; 2] = [Self::Erasure, Self::ErasureDuringMerge];

    pub(super) fn erases(self) -> bool {
        Self::ERASURES.contains(&self)
    }

    pub(super) fn covers(self, medium: CampaignChannel) -> bool {
        match self {
            Self::StopReply | Self::OptOutCommand | Self::SuppressionAdd => medium == CampaignChannel::Sms,
            Self::SuppressionImport | Self::Bounce | Self::ComplaintOfTwin => medium == CampaignChannel::Email,
            Self::SubscriptionEvent
            | Self::OneClick
            | Self::OneClickOfTwin
            | Self::PreferencePage
            | Self::Erasure
            | Self::ErasureDuringMerge => true,
        }
    }

    /// Returns the customer whose welcome email this route needs.
    pub(super) fn reader(self, recipient: usize) -> Option<String> {
        match self {
            Self::OneClick | Self::PreferencePage | Self::Bounce => Some(customer(recipient)),
            Self::ComplaintOfTwin | Self::OneClickOfTwin => Some(format!("twin-{recipient}")),
            _ => None,
        }
    }

    /// Tries once, and returns whether Baton acknowledged it.
    async fn attempt(
        self,
        recipient: usize,
        campaign: &TestCampaign,
        providers: &CampaignProviders,
        node: usize,
    ) -> bool {
        let phone = CampaignChannel::Sms.address(recipient);
        let email = CampaignChannel::Email.address(recipient);
        let command = async |args: String| campaign.operator.try_run(&args).await.is_ok();
        let post = async |path: &str, args: &[&str]| {
            let url = format!("http://{}{path}", public_address(&campaign.logs[node]));
            curl(&[&[url.as_str(), "--max-time", "3"], args].concat(), b"").await.status == 200
        };
        match self {
            Self::StopReply => {
                let (signature, form) = stop_reply(&phone);
                post("/providers/twilio", &["--header", &signature, "--data", &form]).await
            }
            Self::OptOutCommand => command(format!("message opt-out {phone} --stop")).await,
            Self::SuppressionAdd => command(format!("suppression add {}", phone.replace('+', "00"))).await,
            Self::SuppressionImport => {
                let file = tempfile::Builder::new().suffix(".csv").tempfile().unwrap();
                std::fs::write(&file, format!("Email\n{}\n", email.to_uppercase())).unwrap();
                command(format!("suppression import {}", file.path().display())).await
            }
            Self::SubscriptionEvent => {
                let statement = json!({"topic": "offers", "status": "unsubscribed"});
                let event = track(&customer(recipient), "no-more", "Subscription Changed", &statement);
                campaign.client.ingest(vec![event]).await.iter().all(is_acknowledged)
            }
            Self::OneClick | Self::OneClickOfTwin => {
                post(&providers.links()[&recipient], &["--data", "List-Unsubscribe=One-Click"]).await
            }
            Self::PreferencePage => post(&providers.links()[&recipient], &["--data", "wish=all"]).await,
            Self::Bounce | Self::ComplaintOfTwin => {
                let reader = self.reader(recipient).unwrap();
                let journey = "welcome".to_owned();
                let request = pb::ListMessagesRequest { customer_id: reader.clone(), journey, ..Default::default() };
                let listed = campaign.client.ask(request, async |node, request| node.messages().list(request).await);
                let Ok(listed) = listed.await else { return false };
                let outcome = if self == Self::Bounce { "bounced" } else { "complained" };
                command(format!("message report {reader} {} {outcome}", listed.messages[0].id)).await
            }
            Self::Erasure => erase(campaign, recipient).await,
            Self::ErasureDuringMerge => {
                // The sign-in is rejected if an earlier attempt has erased the customer.
                let answers = campaign.client.ingest(vec![sign_in(recipient)]).await;
                answers.iter().all(|it| is_acknowledged(it) || is_erased(it)) && erase(campaign, recipient).await
            }
        }
    }
}

/// The recipients who opt out, and how. The first ones get their messages too soon for that.
pub(super) fn plan() -> impl Iterator<Item = (usize, OptOutRoute)> {
    let erasures = (123..RECIPIENTS).step_by(10).zip(OptOutRoute::ERASURES.into_iter().cycle());
    (100..RECIPIENTS).step_by(10).zip(OptOutRoute::OPT_OUTS.into_iter().cycle()).chain(erasures)
}

/// Carries out the plan. An opt-out that fails is repeated at the next node.
pub(super) async fn run(campaign: &TestCampaign, providers: &CampaignProviders) -> Vec<AcknowledgedOptOut> {
    let opt_out = async |(recipient, route): (usize, OptOutRoute)| {
        providers.wait_until_reached(recipient - HEAD_START).await;
        let began = Instant::now();
        for attempt in recipient..recipient + TRIES {
            if route.attempt(recipient, campaign, providers, attempt % campaign.logs.len()).await {
                return Some(AcknowledgedOptOut { recipient, route, lasted: began..Instant::now() });
            }
            sleep(Duration::from_secs(1)).await;
        }
        None
    };
    join_all(plan().map(opt_out)).await.into_iter().flatten().collect()
}

/// Describes the routes that never worked, and so prove nothing.
pub(super) fn untried(opt_outs: &[AcknowledgedOptOut]) -> Vec<String> {
    let routes = OptOutRoute::OPT_OUTS.into_iter().chain(OptOutRoute::ERASURES);
    let untried = routes.filter(|route| opt_outs.iter().all(|it| it.route != *route));
    untried.map(|route| format!("no opt-out by {route:?} was acknowledged")).collect()
}

/// Describes the ids of erased people that accept an event again.
pub(super) async fn revived(opt_outs: &[AcknowledgedOptOut], campaign: &TestCampaign) -> Vec<String> {
    let erased = opt_outs.iter().filter(|it| it.route.erases());
    let ids: BTreeSet<String> = erased.flat_map(|it| [customer(it.recipient), first_id(it.recipient)]).collect();
    let answers = campaign.client.ingest(ids.iter().map(|id| track(id, "back", "Viewed", &json!({}))).collect()).await;
    let revived = ids.iter().zip(answers).filter(|(_, answer)| !is_erased(answer));
    revived.map(|(id, answer)| format!("{id} was erased, but its event got {answer:?}")).collect()
}

async fn erase(campaign: &TestCampaign, recipient: usize) -> bool {
    let by = "ada".to_owned();
    let reason = "a request".to_owned();
    let request = pb::EraseCustomerRequest { customer_id: customer(recipient), by, reason, ..Default::default() };
    campaign.client.ask(request, async |node, request| node.customers().erase(request).await).await.is_ok()
}

fn is_erased(answer: &Answer) -> bool {
    matches!(answer, Answer::Rejected(rejected) if rejected.reason == "erased")
}

/// The signature header and the form of Twilio's webhook.
fn stop_reply(phone: &str) -> (String, String) {
    let id = format!("SM{}", &phone[1..]);
    let fields =
        [("Body", "STOP"), ("From", phone), ("MessageSid", &id), ("SmsStatus", "received"), ("To", "+15017250604")];
    let signed =
        fields.iter().fold(format!("{PUBLIC_URL}/providers/twilio"), |signed, (name, value)| signed + name + value);
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, TWILIO_TOKEN.as_bytes());
    let signature = BASE64_STANDARD.encode(hmac::sign(&key, signed.as_bytes()));
    (
        format!("x-twilio-signature: {signature}"),
        form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish(),
    )
}
