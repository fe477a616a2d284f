//! The ledger section (number 5) of a customer's state: their outgoing messages (*sends*), and the cool-downs of
//! suppression policies.
//!
//! Every new send re-encodes the whole section, so finished sends are stored compactly. The layout versions are:
//!
//! * Version 1 takes 115 bytes per finished send.
//! * Version 2 takes about 45 bytes. Versions 1 and 2 are only read.
//! * Version 3 adds the address hash of each send. Most customers use this version.
//! * Version 4 adds the details of requested resends, which few customers have.
//! * Version 5 adds the data of format 7: reports about pending sends, the catalog items of sends, and the inbox.
//! * Version 6 adds the sends whose outcome counts as unknown.
//! * Version 7 adds the positions of inbox messages.
//! * Version 8 adds the sends that only machines have opened.
//!
//! In every version, the tag of a send's role also says whether the version of a corrected template follows.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_governance::{Cooldown, DetachedSend, EnrolmentData, SendContents, SendLedger};
use baton_model::address::AddressHash;
use baton_model::ids::SendId;
use baton_model::inbox::InboxPosition;
use baton_model::send::{AttemptDeferral, MessageEngagement, OutboundMessage, SendAttributes, SendState, SparseBox};
use baton_model::sends::{CustomerSends, EndedSends};
use baton_model::text_id::PolicyId;
use baton_model::tracking::OpenedBy;
use bytes::Bytes;
use jiff::Timestamp;

use self::attributes::{put_message, put_step, take_message};
use super::layout::{
    ByteReader, InternCache, Layout, MalformedDataError, decode_row, decode_row_with, encode_row, encode_row_with,
    layout_enum, layout_struct,
};

mod attributes;

/// The section's number in a customer's state.
pub(crate) const SECTION: u8 = 5;
/// The layout version that the ledger's `Layout` implementation uses.
pub(crate) const VERSION: u8 = 4;

/// Encodes the section, in a layout chosen by its content.
pub(crate) fn write(ledger: &SendLedger) -> Bytes {
    let reports = early_reports(ledger);
    let has_unknown = !ledger.unknown().is_empty();
    let machine_opens = ledger.sends().machine_opens();
    if has_unknown || !machine_opens.is_empty() || !reports.is_empty() || !ledger.contents().is_empty() {
        let SendContents { items, inbox, positions } = ledger.contents();
        let version = if !machine_opens.is_empty() {
            8
        } else if !positions.is_empty() {
            7
        } else {
            5 + u8::from(has_unknown)
        };
        return encode_row_with(version, |out| {
            ledger.put(out);
            reports.put(out);
            items.put(out);
            inbox.put(out);
            if version >= 6 {
                ledger.unknown().put(out);
            }
            if version >= 7 {
                positions.put(out);
            }
            if version >= 8 {
                machine_opens.iter().copied().collect::<Vec<_>>().put(out);
            }
        });
    }
    if !ledger.detached().is_empty() {
        return encode_row(VERSION, ledger);
    }
    encode_row_with(3, |out| put_version_3(ledger, out))
}

/// Decodes the section from any layout version.
pub(crate) fn read(row: &[u8]) -> Result<SendLedger, MalformedDataError> {
    match row.first() {
        Some(1) => {
            let LedgerV1 { sends, cooldowns } = decode_row(1, row)?;
            Ok(SendLedger::restore(sends.into_iter().collect(), cooldowns))
        }
        Some(2) => decode_row_with(2, row, |input| take_version_2(input).map(LedgerV2::into_ledger)),
        Some(3) => decode_row_with(3, row, take_version_3),
        Some(&version @ 5..=8) => decode_row_with(version, row, |input| take_with_contents(version, input)),
        _ => decode_row(VERSION, row),
    }
}

/// The delivery reports that the layout of a pending send omits. A finished send stores them itself.
struct EarlyReports {
    undelivered: Option<Timestamp>,
    unsubscribed: Option<Timestamp>,
}

layout_struct!(EarlyReports { undelivered, unsubscribed });

fn early_reports(ledger: &SendLedger) -> BTreeMap<SendId, EarlyReports> {
    let reports = |send: &OutboundMessage| {
        let MessageEngagement { undelivered, unsubscribed, .. } = send.engagement.get();
        undelivered.or(unsubscribed).map(|_| (send.id, EarlyReports { undelivered, unsubscribed }))
    };
    ledger.pending().filter_map(reports).collect()
}

fn take_with_contents(version: u8, input: &mut ByteReader<'_>) -> Result<SendLedger, MalformedDataError> {
    let mut ledger = SendLedger::take(input)?;
    let reports: BTreeMap<SendId, EarlyReports> = Layout::take(input)?;
    for (id, EarlyReports { undelivered, unsubscribed }) in reports {
        let Some(mut send) = ledger.get(id) else { continue };
        send.engagement = MessageEngagement { undelivered, unsubscribed, ..send.engagement.get() }.into();
        SendLedger::put(&mut ledger, send);
    }
    let (items, inbox) = Layout::take(input)?;
    if version >= 6 {
        ledger = ledger.with_unknown(Layout::take(input)?);
    }
    let positions = if version >= 7 { Layout::take(input)? } else { BTreeMap::new() };
    if version >= 8 {
        for send in Vec::<SendId>::take(input)? {
            ledger.set_opened_by(send, OpenedBy::Machine);
        }
    }
    Ok(ledger.with_contents(SendContents { items, inbox, positions }))
}

layout_struct!(InboxPosition { released_at, number, expires_at });

struct LedgerV1 {
    sends: Vec<OutboundMessage>,
    cooldowns: BTreeMap<PolicyId, Cooldown>,
}

layout_struct!(LedgerV1 { sends, cooldowns });

/// Version 4: version 3, followed by the details of resends.
impl Layout for SendLedger {
    fn put(&self, out: &mut Vec<u8>) {
        put_version_3(self, out);
        self.detached().put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok(take_version_3(input)?.with_detached(Layout::take(input)?))
    }
}

layout_struct!(DetachedSend { origin, enrolment_data });
layout_struct!(EnrolmentData { event, context });

/// Encodes version 2, followed by the address hashes of pending sends. Finished sends store their own.
fn put_version_3(ledger: &SendLedger, out: &mut Vec<u8>) {
    put_version_2(ledger, out);
    let addresses: Vec<_> = ledger.pending().filter_map(|send| Some((send.id, send.went_to?))).collect();
    addresses.put(out);
}

fn take_version_3(input: &mut ByteReader<'_>) -> Result<SendLedger, MalformedDataError> {
    let mut ledger = take_version_2(input)?;
    let addresses: BTreeMap<SendId, AddressHash> = Layout::take(input)?;
    for send in &mut ledger.pending {
        send.went_to = addresses.get(&send.id).copied();
    }
    Ok(ledger.into_ledger())
}

/// Encodes the pending sends, the *kinds* (sets of attributes, such as journey, step and channel) that finished sends
/// share, the length and bytes of the finished sends, and the cool-downs.
fn put_version_2(ledger: &SendLedger, out: &mut Vec<u8>) {
    let pending = ledger.pending();
    (pending.len() as u64).put(out);
    pending.for_each(|send| send.put(out));
    let (kinds, ended) = ledger.sends().ended().parts();
    (kinds.len() as u64).put(out);
    for kind in kinds {
        kind.put(out);
    }
    (ended.len() as u64).put(out);
    out.extend_from_slice(ended);
    ledger.cooldowns().put(out);
}

/// The decoded parts of layout version 2.
struct LedgerV2 {
    pending: Vec<OutboundMessage>,
    ended: EndedSends,
    cooldowns: BTreeMap<PolicyId, Cooldown>,
}

fn take_version_2(input: &mut ByteReader<'_>) -> Result<LedgerV2, MalformedDataError> {
    let pending = Layout::take(input)?;
    let kinds: Vec<SendAttributes> = Layout::take(input)?;
    let len = input.count()?;
    let ended = EndedSends::from_parts(kinds.into_iter().map(intern_kind).collect(), input.bytes(len)?)?;
    Ok(LedgerV2 { pending, ended, cooldowns: Layout::take(input)? })
}

impl LedgerV2 {
    fn into_ledger(self) -> SendLedger {
        let mut sends = CustomerSends::from(self.ended);
        for send in self.pending {
            sends.insert(send);
        }
        SendLedger::restore(sends, self.cooldowns)
    }
}

/// The fields of the send's shared kind are stored inline, before and after `visit`.
impl Layout for OutboundMessage {
    fn put(&self, out: &mut Vec<u8>) {
        // The address hash is stored separately, by `put_version_3`.
        let Self { id, enrolment, visit, kind, decided_at, defer_base, state, engagement, went_to: _ } = self;
        id.put(out);
        enrolment.put(out);
        put_step(kind, out);
        visit.put(out);
        put_message(kind, out);
        decided_at.put(out);
        defer_base.put(out);
        state.put(out);
        engagement.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let (id, enrolment) = Layout::take(input)?;
        let step = Layout::take(input)?;
        let visit = Layout::take(input)?;
        let kind = take_message(step, input)?;
        Ok(Self {
            id,
            enrolment,
            visit,
            kind: intern_kind(kind),
            decided_at: Layout::take(input)?,
            defer_base: Layout::take(input)?,
            state: Layout::take(input)?,
            engagement: Layout::take(input)?,
            went_to: None,
        })
    }
}

/// Returns a shared copy of `kind`, so that the sends of many customers use one allocation.
fn intern_kind(kind: SendAttributes) -> Arc<SendAttributes> {
    thread_local!(static LATEST: InternCache<Arc<SendAttributes>> = const { InternCache::new() });
    LATEST.with(|cache| {
        cache.find(&cache_key(&kind), |cached| **cached == kind).unwrap_or_else(|| {
            let kind = Arc::new(kind);
            cache.insert(&cache_key(&kind), &kind);
            kind
        })
    })
}

/// Returns the fields that distinguish most kinds.
fn cache_key(kind: &SendAttributes) -> [&str; 3] {
    [kind.journey.as_str(), kind.step.as_str(), kind.channel.as_str()]
}

layout_enum!(SendState {
    1 => Deferred { wake, reason },
    2 => Released { at, epoch },
    3 => Attempting { since, epoch, attempts, refused, hold },
    4 => Accepted { at, after_exit },
    5 => Failed { at, reason },
    6 => Unknown { at, given_up },
    7 => Dead { at, maybe_delivered },
    8 => Dropped { at, reason },
    9 => Cancelled { at, reason },
    10 => Expired { at },
    11 => GuardFalse { at },
    12 => RenderError { at, reason },
});
layout_struct!(AttemptDeferral { reason, wake });

impl Layout for SparseBox<MessageEngagement> {
    fn put(&self, out: &mut Vec<u8>) {
        let MessageEngagement { delivered, opened, clicked, replied, bounced, complained, .. } = self.get();
        BaseReports { delivered, opened, clicked, replied, bounced, complained }.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        BaseReports::take(input).map(Self::from)
    }
}

#[cfg(test)]
impl super::tests::generator::Generate for OutboundMessage {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        use super::tests::generator::Generate;
        Self {
            id: Generate::generate(choices),
            enrolment: Generate::generate(choices),
            visit: Generate::generate(choices),
            kind: Arc::new(SendAttributes::generate(choices)),
            decided_at: Generate::generate(choices),
            defer_base: Generate::generate(choices),
            state: Generate::generate(choices),
            engagement: Generate::generate(choices),
            went_to: Generate::generate(choices),
        }
    }
}

#[cfg(test)]
impl super::tests::generator::Generate for SparseBox<MessageEngagement> {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        BaseReports::generate(choices).into()
    }
}

/// The times of the delivery reports that all layout versions store.
struct BaseReports {
    delivered: Option<Timestamp>,
    opened: Option<Timestamp>,
    clicked: Option<Timestamp>,
    replied: Option<Timestamp>,
    bounced: Option<Timestamp>,
    complained: Option<Timestamp>,
}

impl From<BaseReports> for SparseBox<MessageEngagement> {
    fn from(BaseReports { delivered, opened, clicked, replied, bounced, complained }: BaseReports) -> Self {
        MessageEngagement { delivered, opened, clicked, replied, bounced, complained, ..MessageEngagement::default() }
            .into()
    }
}

layout_struct!(BaseReports { delivered, opened, clicked, replied, bounced, complained });
layout_enum!(Cooldown { 1 => RuleTrue { next_flip }, 2 => RuleFalseSince(since) });
