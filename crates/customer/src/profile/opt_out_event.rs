//! Gives a customer an opt-out that was made elsewhere, as an event of their own.

use baton_model::event::{Event, EventKind, EventOrigin};
use baton_model::permission::{Preference, PreferenceStatement};
use baton_model::value::{EncodedFields, Fields, Value};

/// The historical event that states an opt-out.
pub fn opt_out_event(opt_out: &PreferenceStatement) -> Event {
    let (name, subject, status) = match &opt_out.value {
        Preference::Consent(purpose, _) => ("Consent Changed", ("purpose", purpose.as_str()), "denied"),
        Preference::Subscription(topic, _) => ("Subscription Changed", ("topic", topic.as_str()), "unsubscribed"),
    };
    let properties = [subject, ("status", status), ("source", opt_out.source.as_str())];
    Event {
        message_id: format!("{status} {} {}", subject.1, opt_out.source)
            .parse()
            .expect("the id is within the length limit"),
        former_message_id: None,
        origin: Some(EventOrigin::Baton),
        kind: EventKind::Track,
        name: name.parse().expect("the name is valid"),
        client_timestamp: Some(opt_out.at.to_string()),
        timestamp: Some(opt_out.at),
        sent_at: None,
        historical: true,
        properties: properties.into_iter().map(|(name, text)| (name.to_owned(), Value::from(text))).collect(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    }
}
