//! The recipes that the binary has.

macro_rules! recipes {
    ($($name:literal),*) => { [$(($name, include_str!(concat!("../../../providers/", $name, ".yaml")))),*] };
}

/// The name and the text of each.
pub fn built_in() -> [(&'static str, &'static str); 14] {
    recipes![
        "apns", "fcm", "infobip", "mailgun", "postmark", "resend", "sendgrid", "ses", "slack", "telegram", "twilio",
        "vonage", "webpush", "whatsapp"
    ]
}
