//! Tracks the messages that reach the benchmark's sink (its webhook receiver), with their ids and lateness.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use baton_model::ids::SendId;
use jiff::Timestamp;

use crate::recorder::LatencyRecorder;
use crate::stream::TimerSchedule;

/// The tolerance for clock differences on one machine. A message that is earlier by more counts as early.
const EARLY_MIN: Duration = Duration::from_millis(2);

/// The messages that the sink has received.
#[derive(Debug)]
pub(crate) struct MessageArrivals {
    /// The send id with which each message first arrived, by the number of the event that caused it.
    first_ids: BTreeMap<u64, SendId>,
    /// Attempts under an id that had arrived before.
    pub redeliveries: u64,
    /// Messages that came under one id after they had come under another.
    pub under_second_id: u64,
    /// Messages that came before they were due.
    pub early: u64,
    /// When the messages are due. If set, their lateness is recorded.
    schedule: Option<TimerSchedule>,
    recorder: Rc<RefCell<LatencyRecorder>>,
}

impl MessageArrivals {
    pub(crate) fn new(recorder: Rc<RefCell<LatencyRecorder>>) -> Self {
        Self { first_ids: BTreeMap::new(), redeliveries: 0, under_second_id: 0, early: 0, schedule: None, recorder }
    }

    /// Returns the number of distinct messages.
    pub(crate) fn count(&self) -> u64 {
        self.first_ids.len() as u64
    }

    /// Sets the due times against which further messages are measured.
    pub(crate) fn set_schedule(&mut self, schedule: TimerSchedule) {
        self.schedule = Some(schedule);
    }

    /// Records the arrival of the message that event `number` caused.
    pub(crate) fn record(&mut self, number: u64, send: SendId, now: Timestamp) {
        if let Some(first) = self.first_ids.get(&number) {
            if *first == send {
                self.redeliveries += 1;
            } else {
                self.under_second_id += 1;
            }
            return;
        }
        self.first_ids.insert(number, send);
        if let Some(schedule) = self.schedule {
            let late = now.duration_since(schedule.due_time(number));
            self.early += u64::from(late.unsigned_abs() > EARLY_MIN && late.is_negative());
            self.recorder.borrow_mut().record(Duration::try_from(late).unwrap_or_default(), 1);
        }
    }
}
