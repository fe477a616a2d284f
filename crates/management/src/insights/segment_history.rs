//! The size of a segment on past days: its size now, less the changes since then.

use std::collections::BTreeMap;

use baton_api::not_found::check_segment;
use baton_model::text_id::SegmentId;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::method;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_stats::{CounterKey, CounterKind, StatsCalendar, StatsPeriod, StatsScope, TimeGrain};
use baton_storage::records::{ReadRowError, StatsReader, segment_sizes};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::insight_service_client::InsightServiceClient;

use super::InsightService;

const DAYS_DEFAULT: usize = 30;

impl InsightService {
    pub(super) async fn segment_history(
        &self,
        deadline: CallDeadline,
        request: &pb::GetSegmentHistoryRequest,
    ) -> Result<pb::SegmentHistory, RpcError> {
        let segment = SegmentId::new(&request.segment).map_err(|error| invalid_field("segment", error))?;
        check_segment(&self.0.definitions.newest(), &segment)?;
        let days = if request.days == 0 { DAYS_DEFAULT } else { request.days as usize };
        let calendar = self.0.customers.calendar();
        let zone = calendar.zone.iana_name().unwrap_or("UTC");
        let here = async {
            let mut parts = Vec::new();
            for served in self.0.customers.led() {
                let segment = segment.clone();
                let calendar = calendar.clone();
                parts.extend(served.read(move |records| read(records, segment, days, &calendar)).await?);
            }
            Ok(sum(parts, zone))
        };
        let merge = |parts: Vec<pb::SegmentHistory>| {
            let mut history = sum(parts.into_iter().flat_map(|part| part.days), zone);
            history.days.iter_mut().for_each(|day| day.members = day.members.cast_signed().max(0).cast_unsigned());
            Ok(history)
        };
        self.0
            .forwarder
            .query_all_leaders(deadline, request, here, method!(InsightServiceClient::get_segment_history), merge)
            .await
    }
}

/// One shard's part of the last `count` days, newest first.
fn read(
    records: &dyn Records,
    segment: SegmentId,
    count: usize,
    calendar: &StatsCalendar,
) -> Result<Vec<pb::SegmentDay>, ReadRowError> {
    let mut members = segment_sizes(records)?.into_iter().find(|(id, _)| *id == segment).map_or(0, |(_, size)| size);
    let today = calendar.day(calendar.now);
    let oldest = calendar.oldest(TimeGrain::Day);
    let days = std::iter::successors(Some(today), |day| day.yesterday().ok());
    let days: Vec<_> = days.take(count).take_while(|day| StatsPeriod::Day(*day) >= oldest).collect();
    let since = StatsCalendar::from_day(days.last().copied().unwrap_or(today));
    let pages = StatsReader::new(records)?.days(&StatsScope::Segment(segment), &since, calendar)?;
    let pages: BTreeMap<_, _> = pages.into_iter().map(|(page, counts)| (page.period, counts)).collect();
    let of_day = |day| {
        let [entered, left] = [CounterKind::Joined, CounterKind::Departed].map(|measure| {
            let amount = pages.get(&StatsPeriod::Day(day)).and_then(|counts| counts.get(&CounterKey::new(measure)));
            amount.map_or(0, |amount| amount.count.unsigned_abs())
        });
        let at_its_end = members;
        // A restore into other shards moves members and their counts separately. So a part may be negative, and wraps
        // until all are added.
        members = members.wrapping_add(left).wrapping_sub(entered);
        pb::SegmentDay { day: day.to_string(), members: at_its_end, entered, left }
    };
    Ok(days.into_iter().map(of_day).collect())
}

fn sum(parts: impl IntoIterator<Item = pb::SegmentDay>, zone: &str) -> pb::SegmentHistory {
    let mut days = BTreeMap::new();
    for pb::SegmentDay { day, members, entered, left } in parts {
        let sum = days.entry(day.clone()).or_insert(pb::SegmentDay { day, ..Default::default() });
        sum.members = sum.members.wrapping_add(members);
        sum.entered += entered;
        sum.left += left;
    }
    pb::SegmentHistory { days: days.into_values().collect(), zone: zone.to_owned() }
}
