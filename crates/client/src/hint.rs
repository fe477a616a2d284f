//! Parses the hints about shard leaders in responses.

use baton_model::ids::{Epoch, ShardId};
use baton_wire::pb::v1 as pb;
use tonic::metadata::MetadataMap;

use crate::address::Address;

/// The header of a forwarded call's response: `<node>;<address>;<shard>`.
const OWNER_HEADER: &str = "baton-owner";

/// The address of a shard's leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShardLeaderHint {
    pub(crate) shard: ShardId,
    pub(crate) address: Address,
    /// The leader's epoch, which grows with each change of leadership, or 0 if unknown.
    pub(crate) epoch: Epoch,
}

impl ShardLeaderHint {
    /// Converts a hint from an ingest response. Returns `None` if it has no valid address.
    pub(crate) fn from_pb(hint: &pb::RoutingHint) -> Option<Self> {
        let address = Address::parse(&hint.grpc_address).ok()?;
        Some(Self { shard: ShardId(hint.shard), address, epoch: Epoch(hint.epoch) })
    }

    /// Reads the hint from response headers.
    pub(crate) fn from_headers(headers: &MetadataMap) -> Option<Self> {
        let mut parts = headers.get(OWNER_HEADER)?.to_str().ok()?.split(';');
        let _node = parts.next()?;
        let address = parts.next()?;
        let shard = parts.next()?;
        let shard = ShardId(shard.trim().parse().ok()?);
        Some(Self { shard, address: Address::parse(address.trim()).ok()?, epoch: Epoch(0) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owner_header_is_parsed() {
        let check = |text: &str, expected: Option<(u32, &str)>| {
            let mut headers = MetadataMap::new();
            headers.insert(OWNER_HEADER, text.parse().unwrap());
            let hint = ShardLeaderHint::from_headers(&headers);
            assert_eq!(hint.as_ref().map(|hint| (hint.shard.0, hint.address.as_str())), expected, "{text}");
        };
        check("3;10.0.0.3:7400;17", Some((17, "http://10.0.0.3:7400")));
        check("3; http://node-3:7400; 17", Some((17, "http://node-3:7400")));
        check("3;10.0.0.3:7400", None);
        check("3;10.0.0.3:7400;x", None);
        check("3;;17", None);
    }
}
