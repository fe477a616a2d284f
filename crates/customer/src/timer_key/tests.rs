//! Tests which time a decision record shows for a timer. A step's timer is due one millisecond after its deadline, so
//! that an event at the deadline is handled first.

use baton_model::time::from_millis;

use super::*;

#[test]
fn records_show_the_deadline_for_step_timers_and_the_due_time_for_others() {
    let due = from_millis(1_001);
    let enrolment = EnrolmentId(1);
    assert_eq!(TimerKey::Step(enrolment).instant(due), from_millis(1_000));
    for timer in [TimerKey::Sends, TimerKey::WaitFlip(enrolment), TimerKey::MaxAge(enrolment), TimerKey::PauseEnd] {
        assert_eq!(timer.instant(due), due, "{timer:?}");
    }
}
