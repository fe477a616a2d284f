//! Seals (signs and encrypts) the links in messages, so that only this cluster can create or read them.
//!
//! ```text
//! link        public URL, /unsubscribe/, base64url(tag ciphertext)
//! tag         HMAC-SHA-256 of the contents, truncated to 16 bytes
//! ciphertext  the contents, encrypted with a key stream derived from the tag
//! contents    version (1), send id, and the customer, topic, channel type and address, separated by 0x00
//! ```
//!
//! The contents are encrypted because a customer id may be an address, and links pass through many logs. This is the
//! SIV construction (Rogaway and Shrimpton, 2006) with HMAC as its only primitive. It is deterministic, so a message is
//! the same on each attempt.
//!
//! The *reference* with which a provider identifies a send is sealed in the same way, with its own keys and a shorter
//! tag. It contains the version (1), send id and customer. So are tracked links, survey answers, browser views, inbox
//! keys and console sessions.
//!
//! Links that were sent below data format 8 have only the customer and the topic, and a tag of 32 bytes.
//!
//! A *short reference* is a send id and its tag in hexadecimal, because mail servers may change the case of an address.

use std::sync::Arc;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use baton_control::system::SystemGroup;
use baton_model::form_link::FormLink;
use baton_model::ids::SendId;
use baton_model::suppression::{CanonicalAddress, SUPPRESSIBLE_KINDS};
use baton_model::text_id::{CustomerId, TopicId};
use baton_ports::callbacks::CallbackReferences;
use baton_ports::preferences::UnsubscribeLinks;
use baton_ports::public_paths::{PROVIDERS, TEST_TOKEN, UNSUBSCRIBE, for_form};
use baton_storage::records::LinkKey;
use ring::hmac;

/// The first byte of the contents. If a version is added, links that were already sent must stay valid.
const VERSION: u8 = 1;

/// The bytes of a tag, and of a block of the key stream.
const BLOCK_BYTES: usize = 32;

/// The tag size of a reference. Providers allow little room, and 96 bits cannot be guessed (RFC 2104 §5).
const REFERENCE_TAG_BYTES: usize = 12;

/// The tag size of a short reference, which is what the local part of an address has room for.
const SHORT_TAG_BYTES: usize = baton_mail::reference::SHORT_DIGITS / 2 - size_of::<SendId>();

/// The tag size of all other kinds of token.
const TAG_BYTES: usize = 16;

/// The token kind of unsubscribe links that also identify their message and its address.
const ADDRESSED: &str = "addressed links";

/// The token kind of links that answer a survey.
const ANSWERS: &str = "survey answers";

/// The token kind of links that confirm a consent.
const CONFIRMATIONS: &str = "confirmations";

/// The token kind of links that show an email in the browser.
const VIEWS: &str = "browser views";

/// The contents of an unsubscribe link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsubscribeTarget {
    /// The recipient.
    pub customer: CustomerId,
    /// The topic of the message.
    pub topic: TopicId,
    /// The message that contained the link. `None` in links from before data format 8.
    pub send: Option<SendId>,
    /// The message's destination, if the suppression list covers such addresses.
    pub address: Option<CanonicalAddress>,
}

/// Seals and opens tokens of one kind.
pub struct LinkSigner {
    mac_key: hmac::Key,
    encryption_key: hmac::Key,
    tag_bytes: usize,
}

impl LinkSigner {
    pub(crate) fn new(key: &LinkKey) -> Self {
        Self::for_kind(key, "links", BLOCK_BYTES)
    }

    fn for_kind(key: &LinkKey, kind: &str, tag_bytes: usize) -> Self {
        let root = hmac::Key::new(hmac::HMAC_SHA256, &key.secret);
        let part = |does: &str| {
            hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&root, format!("{does} {kind}").as_bytes()).as_ref())
        };
        Self { mac_key: part("signs"), encryption_key: part("covers"), tag_bytes }
    }

    /// Decodes a link without a send id. Returns `None` if this cluster did not create it, or it was modified.
    pub(crate) fn read(&self, link: &str) -> Option<UnsubscribeTarget> {
        let text = String::from_utf8(self.open(link)?).ok()?;
        // Ids contain no control characters.
        let (customer, topic) = text.split_once('\0')?;
        Some(UnsubscribeTarget {
            customer: CustomerId::new(customer).ok()?,
            topic: TopicId::new(topic).ok()?,
            send: None,
            address: None,
        })
    }

    /// Signs and encrypts `contents` into URL-safe text.
    pub fn seal(&self, contents: &[u8]) -> String {
        let mut contents = [&[VERSION], contents].concat();
        let tag = hmac::sign(&self.mac_key, &contents);
        let tag = &tag.as_ref()[..self.tag_bytes];
        self.apply_key_stream(tag, &mut contents);
        BASE64_URL_SAFE_NO_PAD.encode([tag, &contents].concat())
    }

    /// The contents of what [`Self::seal`] wrote; `None` for anything else.
    pub fn open(&self, sealed: &str) -> Option<Vec<u8>> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(sealed).ok()?;
        let (tag, ciphertext) = bytes.split_at_checked(self.tag_bytes)?;
        let mut contents = ciphertext.to_vec();
        self.apply_key_stream(tag, &mut contents);
        // Verifying an HMAC of the tag makes the comparison constant-time.
        let expected = hmac::sign(&self.mac_key, &hmac::sign(&self.mac_key, &contents).as_ref()[..self.tag_bytes]);
        hmac::verify(&self.mac_key, tag, expected.as_ref()).ok()?;
        Some(contents.strip_prefix(&[VERSION])?.to_vec())
    }

    /// Encrypts or decrypts `bytes` in place.
    fn apply_key_stream(&self, tag: &[u8], bytes: &mut [u8]) {
        for (number, block) in (0_u32..).zip(bytes.chunks_mut(BLOCK_BYTES)) {
            let stream = hmac::sign(&self.encryption_key, &[tag, &number.to_be_bytes()].concat());
            for (byte, cover) in block.iter_mut().zip(stream.as_ref()) {
                *byte ^= cover;
            }
        }
    }
}

/// Creates and opens the links in messages, with the cluster's link key.
#[derive(Clone)]
pub struct MessageLinks {
    /// The system group.
    pub system: Arc<SystemGroup>,
    /// The public base URL of the recipient pages, without a trailing slash.
    pub url: Option<String>,
}

impl MessageLinks {
    /// Returns the unsubscribe link for test sends, which has no effect when followed.
    pub fn test_link(&self) -> Option<String> {
        self.url.as_ref().map(|url| format!("{url}{UNSUBSCRIBE}{TEST_TOKEN}"))
    }

    /// Returns a form link for test sends, which has no effect when followed.
    pub fn test_form_link(&self, form: FormLink) -> Option<String> {
        self.url.as_ref().map(|url| format!("{url}{}{TEST_TOKEN}", for_form(form)))
    }

    /// Returns a text with each test link padded to the length of the link that the customer would get, so that the
    /// parts of an SMS can be counted.
    pub fn with_real_lengths(
        &self,
        text: &str,
        customer: &CustomerId,
        topic: Option<&TopicId>,
        address: Option<&CanonicalAddress>,
    ) -> String {
        let send = SendId(0);
        let unsubscribe = self.test_link().zip(topic.and_then(|topic| self.link(customer, topic, send, address)));
        let forms = [FormLink::Answer(0), FormLink::Confirmation]
            .map(|form| self.test_form_link(form).zip(self.form_link(customer, send, form, address)));
        forms.into_iter().chain([unsubscribe]).flatten().fold(text.to_owned(), |text, (test, real)| {
            text.replace(&test, &format!("{test:x<0$}", real.chars().count()))
        })
    }

    /// Returns the customer, send and address in a link to an email's browser view, or `None` if this cluster did not
    /// create it.
    pub fn open_view_link(&self, link: &str) -> Option<(CustomerId, SendId, CanonicalAddress)> {
        self.open_with_address(VIEWS, link)
    }

    /// Returns the customer, send and address in a confirmation link, or `None` if this cluster did not create it.
    pub fn open_confirmation_link(&self, link: &str) -> Option<(CustomerId, SendId, CanonicalAddress)> {
        self.open_with_address(CONFIRMATIONS, link)
    }

    /// Returns the customer, send and answer in a survey link, or `None` if this cluster did not create it.
    pub fn open_survey_link(&self, link: &str) -> Option<(CustomerId, SendId, u8)> {
        let contents = self.signer(ANSWERS)?.open(link)?;
        let (send, rest) = contents.split_first_chunk()?;
        let (answer, customer) = rest.split_first()?;
        Some((str::from_utf8(customer).ok()?.parse().ok()?, SendId(u128::from_be_bytes(*send)), *answer))
    }

    /// Returns the contents of an unsubscribe link, or `None` if this cluster did not create it or it was modified.
    pub fn open_unsubscribe_link(&self, link: &str) -> Option<UnsubscribeTarget> {
        let Some(contents) = self.signer(ADDRESSED)?.open(link) else {
            return LinkSigner::new(self.system.topology().link_key.as_ref()?).read(link);
        };
        let (send, texts) = contents.split_first_chunk()?;
        let mut texts = str::from_utf8(texts).ok()?.splitn(4, '\0');
        let customer = texts.next()?.parse().ok()?;
        let topic = texts.next()?.parse().ok()?;
        Some(UnsubscribeTarget {
            customer,
            topic,
            send: Some(SendId(u128::from_be_bytes(*send))),
            address: address(texts),
        })
    }

    /// Returns the customer and send in a reference, or `None` if this cluster did not create it.
    pub fn open_reference(&self, reference: &str) -> Option<(CustomerId, SendId)> {
        let contents = self.reference_signer()?.open(reference)?;
        let (send, customer) = contents.split_first_chunk()?;
        Some((std::str::from_utf8(customer).ok()?.parse().ok()?, SendId(u128::from_be_bytes(*send))))
    }

    /// Returns the send in a short reference, or `None` if this cluster did not create it.
    pub fn open_short_reference(&self, reference: &str) -> Option<SendId> {
        let send = reference.get(..reference.len().checked_sub(2 * SHORT_TAG_BYTES)?)?.parse().ok()?;
        let key = self.reference_signer()?.mac_key;
        // Verifying an HMAC of the reference makes the comparison constant-time.
        let expected = hmac::sign(&key, self.short_reference(send)?.as_bytes());
        hmac::verify(&key, reference.as_bytes(), expected.as_ref()).ok().map(|()| send)
    }

    /// Returns a signer whose keys are unique to `kind`, or `None` while the cluster has no link key.
    pub fn signer(&self, kind: &str) -> Option<LinkSigner> {
        Some(LinkSigner::for_kind(self.system.topology().link_key.as_ref()?, kind, TAG_BYTES))
    }

    fn open_with_address(&self, kind: &str, link: &str) -> Option<(CustomerId, SendId, CanonicalAddress)> {
        let contents = self.signer(kind)?.open(link)?;
        let (send, texts) = contents.split_first_chunk()?;
        let mut texts = str::from_utf8(texts).ok()?.splitn(3, '\0');
        Some((texts.next()?.parse().ok()?, SendId(u128::from_be_bytes(*send)), address(texts)?))
    }

    fn reference_signer(&self) -> Option<LinkSigner> {
        Some(LinkSigner::for_kind(self.system.topology().link_key.as_ref()?, "references", REFERENCE_TAG_BYTES))
    }
}

impl CallbackReferences for MessageLinks {
    fn reference(&self, customer: &CustomerId, send: SendId) -> Option<String> {
        Some(self.reference_signer()?.seal(&[&send.0.to_be_bytes(), customer.as_str().as_bytes()].concat()))
    }

    fn short_reference(&self, send: SendId) -> Option<String> {
        let tag = hmac::sign(&self.signer("short references")?.mac_key, &send.0.to_be_bytes());
        Some(format!("{send}{}", hex::encode(&tag.as_ref()[..SHORT_TAG_BYTES])))
    }

    fn callback_url(&self, provider: &str, reference: &str) -> Option<String> {
        self.url.as_ref().map(|url| format!("{url}{PROVIDERS}{provider}/{reference}"))
    }
}

impl UnsubscribeLinks for MessageLinks {
    fn is_configured(&self) -> bool {
        self.url.is_some()
    }

    fn link(
        &self,
        customer: &CustomerId,
        topic: &TopicId,
        send: SendId,
        address: Option<&CanonicalAddress>,
    ) -> Option<String> {
        let url = self.url.as_ref()?;
        let address = address.into_iter().flat_map(|address| [address.kind.name(), &address.text]);
        let texts: Vec<&str> = [customer.as_str(), topic.as_str()].into_iter().chain(address).collect();
        let link = self.signer(ADDRESSED)?.seal(&[&send.0.to_be_bytes(), texts.join("\0").as_bytes()].concat());
        Some(format!("{url}{UNSUBSCRIBE}{link}"))
    }

    fn form_link(
        &self,
        customer: &CustomerId,
        send: SendId,
        form: FormLink,
        address: Option<&CanonicalAddress>,
    ) -> Option<String> {
        let with_address = || Some([customer.as_str(), address?.kind.name(), &address?.text].join("\0").into_bytes());
        let (kind, contents) = match form {
            FormLink::Answer(answer) => (ANSWERS, [&[answer], customer.as_str().as_bytes()].concat()),
            FormLink::Confirmation => (CONFIRMATIONS, with_address()?),
            FormLink::BrowserView => (VIEWS, with_address()?),
        };
        let link = self.signer(kind)?.seal(&[send.0.to_be_bytes().as_slice(), &contents].concat());
        Some(format!("{}{}{link}", self.url.as_ref()?, for_form(form)))
    }
}

/// Reads a type of channel and an address.
fn address<'t>(mut texts: impl Iterator<Item = &'t str>) -> Option<CanonicalAddress> {
    let name = texts.next()?;
    Some(CanonicalAddress {
        kind: SUPPRESSIBLE_KINDS.into_iter().find(|kind| kind.name() == name)?,
        text: texts.next()?.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    //! Tests of sealing and opening links with fixed keys.

    use super::*;

    fn signer(first: u8) -> LinkSigner {
        LinkSigner::new(&LinkKey { secret: (first..).take(BLOCK_BYTES).collect() })
    }

    fn target(customer: &str, topic: &str) -> UnsubscribeTarget {
        UnsubscribeTarget {
            customer: CustomerId::new(customer).unwrap(),
            topic: TopicId::new(topic).unwrap(),
            send: None,
            address: None,
        }
    }

    /// A link without a send id, for the customer `ada` and the topic `offers`.
    const ISSUED: &str = "X5U3Uv9V4wEN1E7Je3TInHDe9jB7tsv84qiH7i8IOuQPyjdliFce0ADzdA";

    #[test]
    fn a_token_round_trips_and_hides_its_contents() {
        for contents in ["ada@shop.example\0offers", "a/b?c&d=<é>\0a b", &"é".repeat(192)] {
            let token = signer(1).seal(contents.as_bytes());
            assert_eq!(signer(1).open(&token).unwrap(), contents.as_bytes());
            assert!(token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)), "{token}");
            assert!(token.len() < 600, "the whole URL fits on one line of an email");
            let bytes = BASE64_URL_SAFE_NO_PAD.decode(&token).unwrap();
            assert!(!bytes.windows(4).any(|window| contents.as_bytes().windows(4).any(|of| of == window)), "{token}");
        }
    }

    #[test]
    fn issued_links_stay_valid() {
        assert_eq!(signer(1).read(ISSUED), Some(target("ada", "offers")));
    }

    #[test]
    fn modified_truncated_or_foreign_links_are_rejected() {
        let link = ISSUED;
        assert_eq!(signer(2).read(link), None, "made by another cluster");
        for at in 0..link.len() {
            assert_eq!(signer(1).read(&link[..at]), None, "cut at {at}");
            let other = if link.as_bytes()[at] == b'A' { "B" } else { "A" };
            let changed = format!("{}{other}{}", &link[..at], &link[at + 1..]);
            assert_eq!(signer(1).read(&changed), None, "changed at {at}");
        }
        for longer in [format!("{link}A"), format!("{link}="), format!("{link}{link}"), String::new()] {
            assert_eq!(signer(1).read(&longer), None, "{longer}");
        }
    }
}
