//! Generates test values of every stored type from a string of bytes. The same bytes give the same value, fewer bytes
//! give a smaller one, and no bytes give the smallest. Shrinking the bytes in a property test therefore shrinks the
//! value.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use baton_governance::{Cooldown, SendLedger};
use baton_model::event::{Event, EventOrigin};
use baton_model::explain::{OperandMismatch, RuleExplanation, RuleOperand};
use baton_model::history::StoredEvent;
use baton_model::profile::{Profile, StatedFact, TimestampMap, UnsignedValues};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::OutboundMessage;
use baton_model::small_map::SmallMap;
use baton_model::text_id::PolicyId;
use baton_model::time::from_millis;
use baton_model::value::{EncodedFields, Fields, Value, ValueKind};
use jiff::Timestamp;

/// A type whose test values can be generated from bytes.
pub(crate) trait Generate: Sized {
    /// Generates a value, consuming bytes from `choices`.
    fn generate(choices: &mut Choices<'_>) -> Self;
}

/// The bytes that drive the generator. Once they run out, every choice takes its first option.
pub(crate) struct Choices<'a> {
    rest: &'a [u8],
    nesting: usize,
}

impl<'a> Choices<'a> {
    /// The deepest generated nesting: deeper than any rule, but far below the decoder's limit.
    const NESTING_MAX: usize = 20;

    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, nesting: 0 }
    }

    fn byte(&mut self) -> u8 {
        let (first, rest) = self.rest.split_first().unwrap_or((&0, &[]));
        self.rest = rest;
        *first
    }

    fn bytes<const N: usize>(&mut self) -> [u8; N] {
        std::array::from_fn(|_| self.byte())
    }

    /// Picks one of `items`.
    pub(crate) fn one_of<T: Copy>(&mut self, items: &[T]) -> T {
        items[usize::from(self.byte()) % items.len()]
    }

    /// Generates a non-empty string without control characters.
    pub(crate) fn name(&mut self) -> String {
        let more = self.text();
        self.one_of(&["a", "ab", "Order Completed", "ř"]).to_owned() + &more.replace(char::is_control, "-")
    }

    fn text(&mut self) -> String {
        let len = self.byte() % 6;
        (0..len).map(|_| self.one_of(&['a', '0', ' ', '\0', '\n', '"', 'é', '漢', '🎟'])).collect()
    }

    fn list<T: Generate>(&mut self) -> Vec<T> {
        let len = if self.nesting < Self::NESTING_MAX { self.byte() % 4 } else { 0 };
        self.nesting += 1;
        let list = (0..len).map(|_| T::generate(self)).collect();
        self.nesting -= 1;
        list
    }
}

/// Generates integers, favouring the limits of the type and of the one-byte encoding.
macro_rules! generate_numbers {
    ($($name:ident),*) => {
        $(impl Generate for $name {
            fn generate(choices: &mut Choices<'_>) -> Self {
                match choices.byte() % 8 {
                    0 => 0,
                    1 => 1,
                    2 => Self::MAX,
                    3 => Self::MIN,
                    4 => 0x7f,
                    5 => Self::from(choices.byte() & 0x7f),
                    _ => Self::from_le_bytes(choices.bytes()),
                }
            }
        })*
    };
}

generate_numbers!(u32, i64, u64, u128);

impl Generate for u8 {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.byte()
    }
}

impl Generate for bool {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.one_of(&[false, true])
    }
}

impl Generate for f64 {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.one_of(&[0.0, -0.0, 1.5, Self::MIN_POSITIVE, Self::MAX, Self::INFINITY, Self::NEG_INFINITY])
    }
}

impl Generate for Timestamp {
    fn generate(choices: &mut Choices<'_>) -> Self {
        let first = Self::MIN.as_millisecond();
        let last = Self::MAX.as_millisecond();
        let around = i64::from(i32::generate(choices));
        let millis = choices.one_of(&[0, around, around * 1_000, 1_700_000_000_000 + around, first, last]);
        from_millis(millis)
    }
}

impl Generate for i32 {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Self::from_le_bytes(choices.bytes())
    }
}

impl Generate for String {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.text()
    }
}

impl Generate for smol_str::SmolStr {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.text().into()
    }
}

impl<T: Generate> Generate for Option<T> {
    fn generate(choices: &mut Choices<'_>) -> Self {
        bool::generate(choices).then(|| T::generate(choices))
    }
}

impl<T: Generate> Generate for Vec<T> {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.list()
    }
}

impl<T: Generate> Generate for VecDeque<T> {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.list().into()
    }
}

impl<K: Generate + Ord, V: Generate> Generate for BTreeMap<K, V> {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.list::<(K, V)>().into_iter().collect()
    }
}

impl<K: Generate + Ord, V: Generate> Generate for SmallMap<K, V> {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.list::<(K, V)>().into_iter().collect()
    }
}

impl<A: Generate, B: Generate> Generate for (A, B) {
    fn generate(choices: &mut Choices<'_>) -> Self {
        (A::generate(choices), B::generate(choices))
    }
}

impl<T: Generate> Generate for Arc<T> {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Self::new(T::generate(choices))
    }
}

impl Generate for ReasonCode {
    fn generate(choices: &mut Choices<'_>) -> Self {
        choices.one_of(Self::ALL)
    }
}

impl Generate for Reason {
    fn generate(choices: &mut Choices<'_>) -> Self {
        match Generate::generate(choices) {
            Some(cause) => Self::suppressed(cause, String::generate(choices)),
            None => Self::new(Generate::generate(choices), String::generate(choices)),
        }
    }
}

impl<T: Generate> Generate for StatedFact<T> {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Self::new(T::generate(choices), Generate::generate(choices), String::generate(choices))
    }
}

impl Generate for Value {
    fn generate(choices: &mut Choices<'_>) -> Self {
        match choices.byte() % 7 {
            0 => Self::Null,
            1 => Self::Bool(Generate::generate(choices)),
            2 => Self::Int(Generate::generate(choices)),
            3 => Self::Double(Generate::generate(choices)),
            4 => Self::String(Generate::generate(choices)),
            5 => Self::List(Generate::generate(choices)),
            _ => Self::Map(Generate::generate(choices)),
        }
    }
}

impl Generate for EncodedFields {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Fields::generate(choices).into()
    }
}

impl Generate for RuleExplanation {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Self {
            rule: Generate::generate(choices),
            value: Generate::generate(choices),
            operands: Generate::generate(choices),
            events: Generate::generate(choices),
            next_flip: Generate::generate(choices),
            parts: Generate::generate(choices),
        }
    }
}

impl Generate for RuleOperand {
    fn generate(choices: &mut Choices<'_>) -> Self {
        let kind = OperandMismatch::Kind { is: ValueKind::Bool, meant: ValueKind::Map };
        Self {
            name: Generate::generate(choices),
            value: Generate::generate(choices),
            misfit: choices.one_of(&[None, Some(OperandMismatch::Missing), Some(kind)]),
        }
    }
}

impl Generate for StoredEvent {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Self {
            number: Generate::generate(choices),
            message_id: Generate::generate(choices),
            client_timestamp: Generate::generate(choices),
            kind: Generate::generate(choices),
            name: Generate::generate(choices),
            occurred_at: Generate::generate(choices),
            received_at: Generate::generate(choices),
            historical: Generate::generate(choices),
            properties: Generate::generate(choices),
            context: Generate::generate(choices),
            origin: EventOrigin::from_number(choices.byte() % 32),
        }
    }
}

impl Generate for Event {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Self {
            message_id: Generate::generate(choices),
            former_message_id: Generate::generate(choices),
            kind: Generate::generate(choices),
            name: Generate::generate(choices),
            client_timestamp: Generate::generate(choices),
            timestamp: Generate::generate(choices),
            sent_at: Generate::generate(choices),
            historical: Generate::generate(choices),
            properties: Generate::generate(choices),
            context: Generate::generate(choices),
            traits: Generate::generate(choices),
            origin: EventOrigin::from_number(choices.byte() % 32),
        }
    }
}

impl Generate for TimestampMap {
    fn generate(choices: &mut Choices<'_>) -> Self {
        EncodedFields::generate(choices).into()
    }
}

impl Generate for Profile {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Self {
            traits: Generate::generate(choices),
            trait_times: Generate::generate(choices),
            restated_addresses: SmallMap::new(),
            former_addresses: Vec::new(),
            identity: baton_model::identity::IdentityStatus::Unknown,
            guest: None,
            unsigned: UnsignedValues::default(),
            devices: Generate::generate(choices),
            last_seen: Generate::generate(choices),
            consents: Generate::generate(choices),
            subscriptions: Generate::generate(choices),
            tickets: Generate::generate(choices),
            closed_tickets: Generate::generate(choices),
            suppressed: Generate::generate(choices),
            barred: Generate::generate(choices),
            pause: Generate::generate(choices),
            zone_changed_at: Generate::generate(choices),
        }
    }
}

impl Generate for SendLedger {
    fn generate(choices: &mut Choices<'_>) -> Self {
        let sends: Vec<OutboundMessage> = Generate::generate(choices);
        let cooldowns: BTreeMap<PolicyId, Cooldown> = Generate::generate(choices);
        Self::restore(sends.into_iter().collect(), cooldowns).with_detached(Generate::generate(choices))
    }
}

impl Generate for baton_customer::MessageState {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Self(Box::new(Generate::generate(choices)))
    }
}

impl Generate for baton_customer::PermissionState {
    fn generate(choices: &mut Choices<'_>) -> Self {
        Self { changed: Generate::generate(choices), profile: Box::new(Generate::generate(choices)) }
    }
}
