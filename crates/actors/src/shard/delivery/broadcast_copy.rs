//! Describes a permitted message to the code that lets a broadcast reach each address once.

use baton_customer::DeliveryPermit;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_ports::courier::BroadcastCopy;

/// Returns `None` unless a customer's message belongs to a broadcast that reaches each address once.
pub fn broadcast_copy(customer: &CustomerId, kind: ChannelKind, permit: &DeliveryPermit) -> Option<BroadcastCopy> {
    let kind = AddressKind::of_channel(kind).filter(|_| permit.needs_claim)?;
    Some(BroadcastCopy {
        journey: permit.journey.clone(),
        version: permit.version,
        customer: customer.clone(),
        enrolment: permit.enrolment,
        channel: permit.channel.clone(),
        address: LookupAddress::new(kind, &permit.address)?,
    })
}
