//! Puts the rendered copies, headers, attachments and UTM parameters of an email together.

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::template::email::{EmailOptions, UtmDocument};
use baton_ports::channel::{EmailAttachment, EmailExtras};

use crate::part::MessagePart;
use crate::utm::UtmParameters;

/// Leaves out what is empty, and copies for which some providers reject the whole email: duplicates, and addresses that
/// are not ASCII.
pub(super) fn assemble<'a>(
    options: &'a EmailOptions,
    rendered: &BTreeMap<MessagePart, String>,
    to: &str,
) -> (EmailExtras, UtmParameters<'a>) {
    let mut extras = EmailExtras::default();
    let mut utm = Vec::new();
    let mut copied = BTreeSet::new();
    let mut copy = |mailbox: &str| {
        let key = address(mailbox).to_lowercase();
        (key.is_ascii() && key != address(to).to_lowercase() && copied.insert(key)).then(|| address(mailbox).to_owned())
    };
    for (part, text) in rendered.iter().filter(|(_, text)| !text.is_empty()) {
        match *part {
            MessagePart::Cc(_) => extras.cc.extend(text.lines().filter_map(&mut copy)),
            MessagePart::Bcc(_) => extras.bcc.extend(text.lines().filter_map(&mut copy)),
            MessagePart::Header(position) => {
                extras.headers.extend(options.headers.keys().nth(position).map(|name| (name.clone(), text.clone())));
            }
            MessagePart::FileUrl(position) => extras.attachments.push(EmailAttachment {
                provider: options.attachments[position].provider.clone(),
                url: text.clone(),
                name: file_name(rendered.get(&MessagePart::FileName(position)).map_or("", String::as_str)),
                ..EmailAttachment::default()
            }),
            MessagePart::Utm(position) => utm.push((UtmDocument::NAMES[position], text.clone())),
            _ => {}
        }
    }
    (extras, UtmParameters::new(&utm, options.utm.as_ref().map_or(&[], |utm| &utm.domains)))
}

fn address(mailbox: &str) -> &str {
    mailbox.rsplit('<').next().unwrap_or(mailbox).trim().trim_end_matches('>')
}

/// Replaces what would name a directory, end a quoted header parameter, or disguise the extension.
fn file_name(text: &str) -> String {
    let is_unsafe =
        |letter| matches!(letter, '/' | '\\' | '"' | ';' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    if text.is_empty() { "attachment".to_owned() } else { text.replace(is_unsafe, "_") }
}
