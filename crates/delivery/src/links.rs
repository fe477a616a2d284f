//! Links that name a customer and a topic, and that only this cluster can make.
//!
//! ```text
//! URL of the pages /unsubscribe/ base64url(tag covered)        tag      HMAC-SHA-256 of the contents, 32 bytes
//!                                                              covered  the contents under a key stream that begins with the tag
//!                                                              contents version (1), customer, 0x00, topic
//! ```
//!
//! The id of a customer may be an address, and links pass through many logs: so it does not show. Cover and tag together are the SIV
//! construction (Rogaway and Shrimpton, 2006) with HMAC as its only part. There is no chance in it: a message is the same at each attempt.
//!
//! The reference by which a provider names a send is made alike, under keys of its own: version (1), send, customer, behind a shorter tag.
//! So are tracked links, answers to surveys, the keys to inboxes, the sessions of the console, and from format 8 on the links themselves, whose contents are
//! then the send, and the customer, topic, type of channel and address with 0x00 between them.

use std::sync::Arc;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use baton_control::system::SystemGroup;
use baton_model::form_link::FormLink;
use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::suppression::{CanonicalAddress, SUPPRESSIBLE_KINDS};
use baton_model::text_id::{CustomerId, TopicId};
use baton_ports::callbacks::CallbackReferences;
use baton_ports::preferences::UnsubscribeLinks;
use baton_ports::public_paths::{PROVIDERS, TEST_TOKEN, UNSUBSCRIBE, for_form};
use baton_storage::records::LinkKey;
use ring::hmac;

/// What the contents of a link begin with. Others may follow; those that are out stay valid.
const VERSION: u8 = 1;

/// The bytes of a tag, and of a block of the key stream.
const BLOCK: usize = 32;

/// The bytes of the tag of a reference: providers have little room, and 96 bits are not guessed (RFC 2104 §5).
const REFERENCE_TAG: usize = 12;

/// The bytes of the tag of everything else.
const TAG: usize = 16;

/// What links are sealed as that also name their message and its address.
const ADDRESSED: &str = "addressed links";

/// What the links that answer a survey are sealed as.
const ANSWERS: &str = "survey answers";

/// What the links that confirm a consent are sealed as.
const CONFIRMATIONS: &str = "confirmations";

/// Whom and what a link is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Named {
    /// The recipient.
    pub customer: CustomerId,
    /// The topic of the message.
    pub topic: TopicId,
    /// The message that has the link; none in links from before format 8.
    pub send: Option<SendId>,
    /// Where it went, if the suppression list covers such addresses.
    pub address: Option<CanonicalAddress>,
}

/// Makes links and reads them.
pub struct Signer {
    signs: hmac::Key,
    covers: hmac::Key,
    tag_bytes: usize,
}

impl Signer {
    pub(crate) fn new(key: &LinkKey) -> Self {
        Self::of(key, "links", BLOCK)
    }

    fn of(key: &LinkKey, what: &str, tag_bytes: usize) -> Self {
        let root = hmac::Key::new(hmac::HMAC_SHA256, &key.secret);
        let part = |does: &str| {
            hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&root, format!("{does} {what}").as_bytes()).as_ref())
        };
        Self { signs: part("signs"), covers: part("covers"), tag_bytes }
    }

    pub(crate) fn link(&self, customer: &CustomerId, topic: &TopicId) -> String {
        self.seal(&[customer.as_str().as_bytes(), &[0], topic.as_str().as_bytes()].concat())
    }

    /// What a link names; `None` if this cluster did not make it, or it was changed.
    pub(crate) fn read(&self, link: &str) -> Option<Named> {
        let text = String::from_utf8(self.open(link)?).ok()?;
        // Ids hold no control characters.
        let (customer, topic) = text.split_once('\0')?;
        Some(Named {
            customer: CustomerId::new(customer).ok()?,
            topic: TopicId::new(topic).ok()?,
            send: None,
            address: None,
        })
    }

    /// Signs and encrypts `contents` into URL-safe text.
    pub fn seal(&self, contents: &[u8]) -> String {
        let mut contents = [&[VERSION], contents].concat();
        let tag = hmac::sign(&self.signs, &contents);
        let tag = &tag.as_ref()[..self.tag_bytes];
        self.cover(tag, &mut contents);
        BASE64_URL_SAFE_NO_PAD.encode([tag, &contents].concat())
    }

    /// The contents of what [`Self::seal`] wrote; `None` for anything else.
    pub fn open(&self, sealed: &str) -> Option<Vec<u8>> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(sealed).ok()?;
        let (tag, covered) = bytes.split_at_checked(self.tag_bytes)?;
        let mut contents = covered.to_vec();
        self.cover(tag, &mut contents);
        // A second HMAC takes the same time wherever the first wrong byte is.
        let expected = hmac::sign(&self.signs, &hmac::sign(&self.signs, &contents).as_ref()[..self.tag_bytes]);
        hmac::verify(&self.signs, tag, expected.as_ref()).ok()?;
        Some(contents.strip_prefix(&[VERSION])?.to_vec())
    }

    /// Covers bytes, or uncovers them.
    fn cover(&self, tag: &[u8], bytes: &mut [u8]) {
        for (number, block) in (0_u32..).zip(bytes.chunks_mut(BLOCK)) {
            let stream = hmac::sign(&self.covers, &[tag, &number.to_be_bytes()].concat());
            for (byte, cover) in block.iter_mut().zip(stream.as_ref()) {
                *byte ^= cover;
            }
        }
    }
}

/// The links of this node's messages.
#[derive(Clone)]
pub struct Links {
    /// The system group.
    pub system: Arc<SystemGroup>,
    /// Under which customers reach the pages, without a slash at its end.
    pub url: Option<String>,
}

impl Links {
    /// The link of messages that go out to try a template: whoever follows it changes nothing.
    pub fn of_a_test(&self) -> Option<String> {
        self.url.as_ref().map(|url| format!("{url}{UNSUBSCRIBE}{TEST_TOKEN}"))
    }

    /// The same for a form.
    pub fn form_of_a_test(&self, form: FormLink) -> Option<String> {
        self.url.as_ref().map(|url| format!("{url}{}{TEST_TOKEN}", for_form(form)))
    }

    /// The message that a confirmation link names, and where it went; `None` if this cluster did not make the link.
    pub fn confirming(&self, link: &str) -> Option<(CustomerId, SendId, CanonicalAddress)> {
        let contents = self.signer(CONFIRMATIONS)?.open(link)?;
        let (send, texts) = contents.split_first_chunk()?;
        let mut texts = str::from_utf8(texts).ok()?.splitn(3, '\0');
        Some((texts.next()?.parse().ok()?, SendId(u128::from_be_bytes(*send)), address(texts)?))
    }

    /// The message and the answer that a survey's link names; `None` if this cluster did not make it.
    pub fn answered(&self, link: &str) -> Option<(CustomerId, SendId, u8)> {
        let contents = self.signer(ANSWERS)?.open(link)?;
        let (send, rest) = contents.split_first_chunk()?;
        let (answer, customer) = rest.split_first()?;
        Some((str::from_utf8(customer).ok()?.parse().ok()?, SendId(u128::from_be_bytes(*send)), *answer))
    }

    /// What a link to unsubscribe names; `None` if this cluster did not make it, or it was changed.
    pub fn named(&self, link: &str) -> Option<Named> {
        let Some(contents) = self.signer(ADDRESSED)?.open(link) else {
            return Signer::new(self.system.topology().link_key.as_ref()?).read(link);
        };
        let (send, texts) = contents.split_first_chunk()?;
        let mut texts = str::from_utf8(texts).ok()?.splitn(4, '\0');
        let customer = texts.next()?.parse().ok()?;
        let topic = texts.next()?.parse().ok()?;
        Some(Named { customer, topic, send: Some(SendId(u128::from_be_bytes(*send))), address: address(texts) })
    }

    /// The send that a reference names; `None` if this cluster did not make it.
    pub fn referred(&self, reference: &str) -> Option<(CustomerId, SendId)> {
        let contents = self.of_references()?.open(reference)?;
        let (send, customer) = contents.split_first_chunk()?;
        Some((std::str::from_utf8(customer).ok()?.parse().ok()?, SendId(u128::from_be_bytes(*send))))
    }

    /// Seals what is of that kind, under keys that no other kind has; `None` while the cluster has no key.
    pub fn signer(&self, kind: &str) -> Option<Signer> {
        Some(Signer::of(self.system.topology().link_key.as_ref()?, kind, TAG))
    }

    fn of_references(&self) -> Option<Signer> {
        Some(Signer::of(self.system.topology().link_key.as_ref()?, "references", REFERENCE_TAG))
    }
}

impl CallbackReferences for Links {
    fn reference(&self, customer: &CustomerId, send: SendId) -> Option<String> {
        Some(self.of_references()?.seal(&[&send.0.to_be_bytes(), customer.as_str().as_bytes()].concat()))
    }

    fn callback_url(&self, provider: &str, reference: &str) -> Option<String> {
        self.url.as_ref().map(|url| format!("{url}{PROVIDERS}{provider}/{reference}"))
    }
}

impl UnsubscribeLinks for Links {
    fn link(
        &self,
        customer: &CustomerId,
        topic: &TopicId,
        send: SendId,
        address: Option<&CanonicalAddress>,
    ) -> Option<String> {
        let url = self.url.as_ref()?;
        let topology = self.system.topology();
        let link = if topology.format() >= Some(DataFormat::SUPPRESSION_LIST) {
            let address = address.into_iter().flat_map(|address| [address.kind.name(), &address.text]);
            let texts: Vec<&str> = [customer.as_str(), topic.as_str()].into_iter().chain(address).collect();
            self.signer(ADDRESSED)?.seal(&[&send.0.to_be_bytes(), texts.join("\0").as_bytes()].concat())
        } else {
            Signer::new(topology.link_key.as_ref()?).link(customer, topic)
        };
        Some(format!("{url}{UNSUBSCRIBE}{link}"))
    }

    fn form_link(
        &self,
        customer: &CustomerId,
        send: SendId,
        form: FormLink,
        address: Option<&CanonicalAddress>,
    ) -> Option<String> {
        let (kind, contents) = match form {
            FormLink::Answer(answer) => (ANSWERS, [&[answer], customer.as_str().as_bytes()].concat()),
            FormLink::Confirmation => {
                (CONFIRMATIONS, [customer.as_str(), address?.kind.name(), &address?.text].join("\0").into_bytes())
            }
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
    //! One key, and links that are right or wrong.

    use super::*;

    fn signer(first: u8) -> Signer {
        Signer::new(&LinkKey { secret: (first..).take(BLOCK).collect() })
    }

    fn named(customer: &str, topic: &str) -> Named {
        Named {
            customer: CustomerId::new(customer).unwrap(),
            topic: TopicId::new(topic).unwrap(),
            send: None,
            address: None,
        }
    }

    #[test]
    fn a_link_names_what_it_was_made_for_and_shows_nothing_of_it() {
        let long = ("é".repeat(128), "t".repeat(128));
        for (customer, topic) in [("ada@shop.example", "offers"), ("a/b?c&d=<é>", "a b"), (&*long.0, &*long.1)] {
            let Named { customer, topic, .. } = named(customer, topic);
            let link = signer(1).link(&customer, &topic);
            assert_eq!(signer(1).read(&link), Some(named(customer.as_str(), topic.as_str())));
            assert!(link.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)), "{link}");
            assert!(link.len() < 600, "with its URL it fits into one line of a mail");
            let bytes = BASE64_URL_SAFE_NO_PAD.decode(&link).unwrap();
            let shows = |text: &str| bytes.windows(4).any(|window| text.as_bytes().windows(4).any(|of| of == window));
            assert!(!shows(customer.as_str()) && !shows(topic.as_str()), "{link}");
        }
    }

    #[test]
    fn links_that_are_out_stay_valid() {
        let Named { customer, topic, .. } = named("ada", "offers");
        let known = "X5U3Uv9V4wEN1E7Je3TInHDe9jB7tsv84qiH7i8IOuQPyjdliFce0ADzdA";
        assert_eq!(signer(1).link(&customer, &topic), known, "what follows version 1 is written beside it");
    }

    #[test]
    fn a_link_that_was_changed_cut_or_made_elsewhere_is_none() {
        let Named { customer, topic, .. } = named("ada", "offers");
        let link = signer(1).link(&customer, &topic);
        assert_eq!(signer(2).read(&link), None, "made by another cluster");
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
