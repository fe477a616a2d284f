//! The copies, custom headers and attachments of an email.

use std::fmt;

use bytes::Bytes;

/// The optional parts of an email.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct EmailExtras {
    /// The bare addresses of visible copies. No address occurs twice in an email.
    pub cc: Vec<String>,
    /// The bare addresses of blind copies.
    pub bcc: Vec<String>,
    /// Custom headers as (name, value), each on one line.
    pub headers: Vec<(String, String)>,
    /// The files.
    pub attachments: Vec<EmailAttachment>,
}

/// A file that is attached to an email.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct EmailAttachment {
    /// The name of the provider that downloads the file. It is of the type `call`, which makes HTTP requests.
    pub provider: String,
    /// The URL to download.
    pub url: String,
    /// A file name without a path, quotes or control characters.
    pub name: String,
    /// Empty until it is [downloaded](crate::items::ItemResolver::attach).
    pub content: Bytes,
}

impl EmailAttachment {
    /// The most bytes of all files of an email. In base64 they then stay below 10 MB, the lowest limit of the built-in
    /// recipes.
    pub const TOTAL_BYTES_MAX: usize = 7_000_000;
}

/// Omits all fields, because each can contain personal data.
impl fmt::Debug for EmailExtras {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EmailExtras").finish_non_exhaustive()
    }
}
