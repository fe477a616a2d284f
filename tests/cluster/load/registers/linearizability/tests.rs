//! Tests the linearizability checker on histories with known verdicts.

use super::*;

fn write(value: u64, begin: u64, end: u64) -> RegisterOperation {
    RegisterOperation { action: RegisterAction::Write(value), begin, end: Some(end) }
}

fn unfinished_write(value: u64, begin: u64) -> RegisterOperation {
    RegisterOperation { action: RegisterAction::Write(value), begin, end: None }
}

fn read(value: u64, begin: u64, end: u64) -> RegisterOperation {
    let value = (value > 0).then_some(value);
    RegisterOperation { action: RegisterAction::Read(value), begin, end: Some(end) }
}

fn assert_verdict(history: &[RegisterOperation], expected: bool) {
    assert_eq!(check(history).is_ok(), expected, "{history:?}");
}

#[test]
fn reads_return_the_last_write() {
    assert_verdict(&[], true);
    assert_verdict(&[read(0, 0, 1), write(1, 2, 3), read(1, 4, 5)], true);
    assert_verdict(&[write(1, 0, 1), read(0, 2, 3)], false);
    assert_verdict(&[write(1, 0, 1), write(2, 2, 3), read(1, 4, 5)], false);
    assert_verdict(&[read(1, 0, 1), write(1, 2, 3)], false);
}

#[test]
fn concurrent_operations_need_one_consistent_order() {
    assert_verdict(&[write(1, 0, 9), read(0, 1, 2), read(1, 3, 4)], true);
    assert_verdict(&[write(1, 0, 9), read(1, 1, 2), read(0, 3, 4)], false);
    assert_verdict(&[write(1, 0, 9), write(2, 1, 8), read(2, 10, 11), read(1, 12, 13)], false);
    assert_verdict(&[write(1, 0, 9), write(2, 1, 8), read(2, 10, 11), read(2, 12, 13)], true);
}

#[test]
fn unfinished_write_takes_effect_at_most_once() {
    assert_verdict(&[unfinished_write(1, 0), read(0, 1, 2), write(2, 3, 4), read(2, 5, 6), read(1, 7, 8)], true);
    assert_verdict(&[unfinished_write(1, 0), write(2, 3, 4), read(2, 5, 6)], true);
    assert_verdict(&[unfinished_write(1, 0), write(2, 3, 4), read(1, 5, 6), write(3, 7, 8), read(1, 9, 10)], false);
    assert_verdict(&[read(1, 0, 1), unfinished_write(1, 2)], false);
}

#[test]
fn long_histories_are_checked_quickly() {
    let mut history = Vec::new();
    for step in 0..300 {
        let at = step * 10;
        history.push(write(step * 2 + 1, at, at + 8));
        history.push(write(step * 2 + 2, at + 1, at + 9));
        history.push(read(step * 2 + 1 + step % 2, at + 9, at + 12));
        if step % 10 == 0 {
            history.push(unfinished_write(1_000_000 + step, at));
        }
    }
    assert_verdict(&history, true);
    history.push(read(7, 900_000, 900_001));
    assert_verdict(&history, false);
}
