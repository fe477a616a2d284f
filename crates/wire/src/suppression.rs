//! The suppression list: [`SuppressionRecord`] → `baton.v1.Suppression`.

use baton_model::suppression::{SuppressionEntry, SuppressionRecord};

use crate::instant;
use crate::pb::v1 as pb;

/// The entries of an address.
pub fn to_pb(SuppressionRecord { address, entries, .. }: SuppressionRecord) -> impl Iterator<Item = pb::Suppression> {
    entries.into_iter().map(move |SuppressionEntry { cause, scope, is_active, at, id, by, detail, .. }| {
        pb::Suppression {
            address: address.as_ref().map_or_default(|address| address.text.clone()),
            channel_type: address.as_ref().map_or_default(|address| address.kind.name().to_owned()),
            cause: cause.name().to_owned(),
            scope: scope.to_string(),
            time: Some(instant::to_pb(at)),
            id,
            by,
            detail,
            lifted: !is_active,
        }
    })
}
