//! The provider recipes that are embedded in the binary.

macro_rules! recipes {
    ($($name:literal),*) => { [$(($name, include_str!(concat!("../../../providers/", $name, ".yaml")))),*] };
}

/// Returns the name and YAML of each built-in recipe.
pub fn built_in() -> [(&'static str, &'static str); 19] {
    recipes![
        "apns",
        "fcm",
        "hubspot",
        "infobip",
        "list-webhook",
        "mailgun",
        "mastodon",
        "meta-audience",
        "postmark",
        "resend",
        "sendgrid",
        "ses",
        "slack",
        "telegram",
        "twilio",
        "twilio-voice",
        "vonage",
        "webpush",
        "whatsapp"
    ]
}
