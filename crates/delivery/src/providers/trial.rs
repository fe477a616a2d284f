//! Sends one test message through a configured provider, without a running node.

use std::sync::Arc;

use baton_config::{Config, DeliveryConfig, ProviderKind, read_recipe};
use baton_control::clock::WallClock;
use baton_mail::reference::SHORT_DIGITS;
use baton_model::ids::{Epoch, SendId};
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::callbacks::CallbackReferences;
use baton_ports::channel::{DeliveryAttempt, EmailMessage, HostedTemplate, RenderedMessage, ShortMessage};
use baton_ports::clock::Clock;
use baton_ports::public_paths::{PROVIDERS, TEST_TOKEN, UNSUBSCRIBE};
use baton_provider_recipe::Recipe;
use baton_providers::http::HttpExchange;
use baton_providers::imap::{ImapError, ImapMailbox};

use super::Transport;
use super::{ConfiguredProviders, ProviderSetupError, key_error};

/// A test message for a provider.
#[derive(Debug, Clone)]
pub struct ProviderTrial {
    /// The provider, as the configuration names it.
    pub provider: String,
    /// The address.
    pub to: String,
    /// The subject of an email, or the title of a push message.
    pub subject: String,
    /// The text.
    pub text: String,
    /// A template stored at the provider, to send instead of the text.
    pub hosted_template: Option<HostedTemplate>,
    /// Some recipes send marketing messages differently.
    pub category: Category,
}

/// The result of a [`ProviderTrial`].
#[derive(Debug, Clone)]
pub struct ProviderTrialResult {
    /// The outcome, and for a recipe provider also the request and response.
    pub exchange: HttpExchange,
    /// Describes any tracking by the provider that its recipe cannot turn off.
    pub own_tracking: Option<String>,
    /// If the provider has a mailbox: its name and the number of its emails, or why it cannot be read.
    pub mailbox: Option<Result<(String, u32), ImapError>>,
}

/// Creates placeholder send references, because the cluster's key is unavailable without a node. A cluster ignores
/// reports that contain them.
struct TestReferences {
    public_url: Option<String>,
}

impl CallbackReferences for TestReferences {
    fn reference(&self, _: &CustomerId, send: SendId) -> Option<String> {
        Some(format!("provider-test_{send}"))
    }

    fn short_reference(&self, send: SendId) -> Option<String> {
        Some(format!("{:0<SHORT_DIGITS$}", send.to_string()))
    }

    fn callback_url(&self, provider: &str, reference: &str) -> Option<String> {
        self.public_url.as_ref().map(|url| format!("{url}{PROVIDERS}{provider}/{reference}"))
    }
}

impl ProviderTrial {
    /// The recipe of the provider with that name. If none is configured, the name is that of a built-in recipe or the
    /// path of a file.
    pub fn recipe(config: &Config, name: &str) -> Result<Recipe, ProviderSetupError> {
        let written = match config.delivery.providers.get(name).map(|provider| &provider.kind) {
            Some(ProviderKind::Http(provider)) => &provider.recipe,
            Some(_) => return Err(key_error(name, "type", "is not `http`, so the provider has no recipe")),
            None => name,
        };
        read_recipe(written).map_err(|error| key_error(name, "recipe", error.to_string()))
    }

    /// Makes one attempt. No other provider of the configuration is looked at.
    pub async fn run(self, config: &Config) -> Result<ProviderTrialResult, ProviderSetupError> {
        let public_url = config.public.url.clone();
        let config = &config.delivery;
        let Some(configured) = config.providers.get(&self.provider) else {
            let known: Vec<&str> = config.providers.keys().map(String::as_str).collect();
            let advice = if known.is_empty() {
                "pass a configuration file that defines it with `--config`".to_owned()
            } else {
                let known = baton_journey::suggestions::one_of(&known);
                format!("pass the configuration file with `--config`, and choose from its providers ({known})")
            };
            return Err(ProviderSetupError::NotConfigured { name: self.provider, advice });
        };
        let names = [self.provider.clone()];
        let mut providers = ConfiguredProviders::from_config(&DeliveryConfig {
            providers: [(self.provider.clone(), configured.clone())].into(),
            ..DeliveryConfig::default()
        })?;
        let recipe = providers.accounts.values().next().map(|known| &known.account.recipe);
        let own_tracking = recipe.and_then(|recipe| recipe.own_tracking.clone());
        let is_mail = matches!(configured.kind, ProviderKind::Smtp { .. })
            || recipe.is_some_and(|recipe| recipe.channel == ChannelKind::Email);
        let Self { to, subject, text, hosted_template: held, category, .. } = self;
        let message = if is_mail {
            RenderedMessage::Email(EmailMessage {
                from: None,
                reply_to: None,
                to,
                unsubscribe: public_url.as_ref().map(|url| format!("{url}{UNSUBSCRIBE}{TEST_TOKEN}")),
                subject,
                text: Some(text),
                html: None,
                extras: Box::default(),
            })
        } else {
            RenderedMessage::Note(ShortMessage {
                to,
                title: Some(subject),
                body: text,
                data: Fields::new(),
                hosted_template: held,
            })
        };
        let clock = Arc::new(WallClock::default());
        let delivery = DeliveryAttempt { category, ..standalone_delivery(message, &*clock) };
        let references: Arc<dyn CallbackReferences> = Arc::new(TestReferences { public_url });
        if let Some((Transport::Http(provider), ..)) =
            providers.transports.pop_if(|(it, ..)| matches!(it, Transport::Http(_)))
        {
            let provider = provider.with_references(Some(references));
            return Ok(ProviderTrialResult {
                exchange: provider.exchange(&delivery).await,
                own_tracking,
                mailbox: None,
            });
        }
        let mailbox = match providers.relays.values().find_map(|relay| relay.mailbox.as_ref()) {
            Some(mailbox) => Some(open(mailbox, &*clock).await),
            None => None,
        };
        let courier = providers.into_courier(clock, Some(&references))?;
        let outcome = courier.attempt(&delivery.channel.clone(), &names, delivery).await.outcome;
        Ok(ProviderTrialResult {
            exchange: HttpExchange { request: None, response: None, outcome },
            own_tracking,
            mailbox,
        })
    }
}

async fn open(mailbox: &ImapMailbox, clock: &dyn Clock) -> Result<(String, u32), ImapError> {
    let now = clock.wall_now();
    Ok((mailbox.name(), mailbox.connect(now).await?.examine(now).await?.emails))
}

/// Creates a delivery attempt for a message that belongs to no customer.
pub fn standalone_delivery(message: RenderedMessage, clock: &dyn Clock) -> DeliveryAttempt {
    DeliveryAttempt {
        sensitive: SensitiveValues::default(),
        send_id: SendId(uuid::Uuid::new_v4().as_u128()),
        epoch: Epoch(0),
        attempt: 1,
        customer_id: "nobody".parse().expect("the id is valid"),
        journey: None,
        channel: "none".parse().expect("the id is valid"),
        category: Category::Transactional,
        device: None,
        tracking: None,
        attempted_at: clock.wall_now(),
        deadline: None,
        message,
    }
}
