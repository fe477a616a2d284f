//! The mailbox providers by which the outcomes of emails are broken down. The list is fixed, so that the number of
//! counters is bounded and no counter names a person's own domain.

/// The company that hosts a recipient's mailbox, as far as the domain of their address shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MailboxProvider {
    /// Gmail.
    Gmail,
    /// Outlook, Hotmail, Live and MSN.
    Outlook,
    /// Yahoo and AOL.
    Yahoo,
    /// iCloud.
    Icloud,
    /// GMX and Web.de.
    Gmx,
    /// Any other domain, even if one of these companies hosts it.
    Other,
}

#[rustfmt::skip]
const DOMAINS: [(MailboxProvider, &[&str]); 5] = [
    (MailboxProvider::Gmail, &["gmail.com", "googlemail.com"]),
    (MailboxProvider::Outlook, &[
        "outlook.com", "outlook.de", "outlook.es", "outlook.fr", "outlook.it", "hotmail.com", "hotmail.co.uk",
        "hotmail.de", "hotmail.es", "hotmail.fr", "hotmail.it", "live.com", "live.co.uk", "live.de", "live.fr",
        "live.nl", "msn.com",
    ]),
    (MailboxProvider::Yahoo, &[
        "yahoo.com", "yahoo.ca", "yahoo.co.in", "yahoo.co.uk", "yahoo.com.au", "yahoo.com.br", "yahoo.de", "yahoo.es",
        "yahoo.fr", "yahoo.it", "ymail.com", "rocketmail.com", "aol.com",
    ]),
    (MailboxProvider::Icloud, &["icloud.com", "me.com", "mac.com", "privaterelay.appleid.com"]),
    (MailboxProvider::Gmx, &["gmx.at", "gmx.ch", "gmx.com", "gmx.de", "gmx.net", "web.de"]),
];

impl MailboxProvider {
    /// Returns the provider of an email address.
    pub fn for_address(address: &str) -> Self {
        let domain = address.trim().rsplit('@').next().unwrap_or_default();
        let found = DOMAINS.iter().find(|(_, domains)| domains.iter().any(|known| known.eq_ignore_ascii_case(domain)));
        found.map_or(Self::Other, |(provider, _)| *provider)
    }

    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Gmail => "gmail",
            Self::Outlook => "outlook",
            Self::Yahoo => "yahoo",
            Self::Icloud => "icloud",
            Self::Gmx => "gmx",
            Self::Other => "other",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_domain_names_a_provider() {
        for (address, expected) in [
            (" Ada@GMail.com ", "gmail"),
            ("ada@hotmail.co.uk", "outlook"),
            ("gmail.com@example.org", "other"),
            ("ada@notgmail.com", "other"),
            ("ada@gmail.com.example", "other"),
        ] {
            assert_eq!(MailboxProvider::for_address(address).name(), expected, "{address}");
        }
    }
}
