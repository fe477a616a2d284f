//! Builds the template variables of a message that is permitted to be sent.

use baton_customer::DeliveryPermit;
use baton_journey::library::DefinitionsLibrary;
use baton_model::form_link::FormLink;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_ports::channel::{MessageFormat, RenderRequest, TemplateVariables};

/// Returns the request to render a message for a channel of type `kind`. `form_link` returns the URLs of the message's
/// forms.
pub fn render_request(
    customer: &CustomerId,
    kind: Option<ChannelKind>,
    permitted: DeliveryPermit,
    library: &DefinitionsLibrary,
    form_link: impl Fn(FormLink) -> Option<String>,
) -> RenderRequest {
    let text = |text: &str| Value::from(text);
    let mut message: Fields = [
        ("id", text(&permitted.send.to_string())),
        ("channel", text(permitted.channel.as_str())),
        ("journey", text(permitted.journey.as_str())),
        ("step", text(permitted.step.as_str())),
        ("time", text(&permitted.at.to_string())),
    ]
    .into_iter()
    .map(|(name, value)| (name.to_owned(), value))
    .collect();
    if let Ok(Some(documents)) = library.load(permitted.version)
        && let Some(journey) = documents.journeys.get(&permitted.journey)
    {
        message.extend(journey.message_fields(&permitted.step, form_link));
    }
    let mut customer_fields = permitted.customer;
    customer_fields.entry("id".to_owned()).or_insert_with(|| text(customer.as_str()));
    RenderRequest {
        version: permitted.version,
        template: permitted.template,
        form: if kind == Some(ChannelKind::Email) { MessageFormat::Email { from: None } } else { MessageFormat::Note },
        to: permitted.address,
        language: permitted.language,
        unsubscribe: None,
        variables: TemplateVariables {
            customer: customer_fields,
            event: permitted.event,
            context: permitted.context,
            vars: permitted.vars,
            message,
        },
    }
}
