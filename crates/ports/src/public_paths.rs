//! The paths below the public URL, which messages link to and the public listener serves.

use baton_model::form_link::FormLink;

/// The path of unsubscribe links, below the public URL.
pub const UNSUBSCRIBE: &str = "/unsubscribe/";

/// The token in the links of test messages. It identifies no customer.
pub const TEST_TOKEN: &str = "test";

/// The path of the answers to surveys, below the public URL.
pub const SURVEY: &str = "/survey/";

/// The path of double opt-in, below the public URL.
pub const CONFIRM: &str = "/confirm/";

/// The path of the browser views of emails, below the public URL.
pub const VIEW: &str = "/view/";

/// The path of sign-up forms, below the public URL.
pub const SIGN_UP: &str = "/sign-up/";

/// The path of uploaded images, below the public URL.
pub const IMAGES: &str = "/images/";

/// The path of tracked links, below the public URL.
pub const TRACK: &str = "/track/";

/// The path of provider webhooks, below the public URL.
pub const PROVIDERS: &str = "/providers/";

/// Returns the path of a form.
pub fn for_form(form: FormLink) -> &'static str {
    match form {
        FormLink::Answer(_) => SURVEY,
        FormLink::Confirmation => CONFIRM,
        FormLink::BrowserView => VIEW,
    }
}
