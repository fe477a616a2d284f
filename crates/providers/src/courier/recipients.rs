//! Limits a provider to listed recipients, so that a staging cluster cannot reach real customers.

use baton_ports::channel::RenderedMessage;

/// The addresses, and the domains of email addresses, that a provider may send to.
#[derive(Debug, Clone)]
pub struct AllowedRecipients(Vec<String>);

impl AllowedRecipients {
    /// Reads entries such as `ada@shop.example`, `@shop.example`, `shop.example` and `+49 151 2345678`.
    pub fn new(entries: &[String]) -> Self {
        Self(entries.iter().map(|entry| comparable(entry.trim().trim_start_matches('@'))).collect())
    }

    /// Removes the copies that are not allowed, and returns whether the message may be sent.
    pub(super) fn admit(&self, message: &mut RenderedMessage) -> bool {
        match message {
            RenderedMessage::Email(email) => {
                email.extras.cc.retain(|address| self.contains(address));
                email.extras.bcc.retain(|address| self.contains(address));
                self.contains(&email.to)
            }
            RenderedMessage::Note(note) => self.contains(&note.to),
            // A sync gives the addresses of a whole segment to a tool that may send to them.
            RenderedMessage::List(_) => false,
            // These go to the operator's own services.
            RenderedMessage::Request(_) | RenderedMessage::Feed(_) => true,
        }
    }

    fn contains(&self, mailbox: &str) -> bool {
        let named = mailbox.trim().strip_suffix('>').and_then(|mailbox| mailbox.split_once('<'));
        // The receiver of a webhook might read another address in the display name.
        let named = named.filter(|(name, _)| !name.contains('@'));
        let address = comparable(named.map_or(mailbox, |(_, address)| address));
        let domain = address.split_once('@').map(|(_, domain)| domain);
        self.0.iter().any(|entry| *entry == address || Some(entry.as_str()) == domain)
    }
}

/// Ignores case, and the punctuation of a phone number.
fn comparable(address: &str) -> String {
    let address = address.trim().to_lowercase();
    if address.chars().all(|sign| sign.is_ascii_digit() || "+-(). ".contains(sign)) {
        address.chars().filter(char::is_ascii_digit).collect()
    } else {
        address
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_addresses_and_whole_domains_are_allowed() {
        let entries = ["@Shop.example", "team.example", "ada@mail.example", "+49 151 234-5678"].map(str::to_owned);
        let allowed = AllowedRecipients::new(&entries);
        for (address, expected) in [
            ("bob@shop.example", true),
            ("Bob <BOB@team.example>", true),
            ("ada@mail.example", true),
            ("+491512345678", true),
            ("bob@mail.example", false),
            ("bob@myshop.example", false),
            ("bob@shop.example.org", false),
            ("bob@shop.example <bob@mail.example>", false),
            ("eve@mail.example, bob@shop.example", false),
            ("Eve <eve@mail.example>, Bob <bob@shop.example>", false),
            ("eve@mail.example, Bob <bob@shop.example>", false),
            ("+491512345679", false),
        ] {
            assert_eq!(allowed.contains(address), expected, "{address}");
        }
    }
}
