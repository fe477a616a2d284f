//! Builds the template variables of a message that is permitted to be sent.

use baton_customer::DeliveryPermit;
use baton_journey::library::DefinitionsLibrary;
use baton_model::form_link::FormLink;
use baton_model::send::Category;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_ports::channel::{MessageFormat, RenderRequest, TemplateVariables};

/// Returns the request to render a message for a channel of type `kind`. `form_link` returns the URLs of the message's
/// forms.
pub fn render_request(
    customer: &CustomerId,
    kind: Option<ChannelKind>,
    permit: DeliveryPermit,
    library: &DefinitionsLibrary,
    form_link: impl Fn(FormLink) -> Option<String>,
) -> RenderRequest {
    let string = |string: &str| Value::from(string);
    let mut message: Fields = [
        ("id", string(&permit.send.to_string())),
        ("channel", string(permit.channel.as_str())),
        ("journey", string(permit.journey.as_str())),
        ("step", string(permit.step.as_str())),
        ("time", string(&permit.at.to_string())),
    ]
    .into_iter()
    .map(|(name, value)| (name.to_owned(), value))
    .collect();
    let mut unsubscribe_label = None;
    if let Ok(Some(definitions)) = library.load(permit.template_version) {
        if permit.category == Category::Marketing && kind == Some(ChannelKind::Email) {
            unsubscribe_label = definitions.unsubscribe_label(&permit.template, permit.language.as_ref());
        }
        message.extend(definitions.locale_fields(&permit.zone));
        if let Some(journey) =
            library.load(permit.version).ok().flatten().and_then(|own| own.journeys.get(&permit.journey))
        {
            let template = definitions.templates.get(&permit.template);
            let has_view = kind == Some(ChannelKind::Email) && template.is_some_and(|it| it.has_browser_view);
            let language = template.and_then(|it| it.translation_for(permit.language.as_ref()));
            message.extend(journey.message_fields(&permit.step, language.as_ref(), has_view, form_link));
        }
    }
    let mut customer_fields = permit.customer;
    customer_fields.entry("id".to_owned()).or_insert_with(|| string(customer.as_str()));
    RenderRequest {
        version: permit.template_version,
        template: permit.template,
        form: if kind == Some(ChannelKind::Email) { MessageFormat::Email { from: None } } else { MessageFormat::Note },
        to: permit.address,
        language: permit.language,
        unsubscribe: None,
        unsubscribe_label,
        variables: TemplateVariables {
            customer: customer_fields,
            event: permit.event,
            context: permit.context,
            vars: permit.vars,
            message,
        },
    }
}
