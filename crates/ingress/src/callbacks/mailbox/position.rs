//! How far a mailbox has been read.

use std::fmt;

use baton_providers::imap::FolderState;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use crate::callbacks::ItemAge;

/// An email that is moved into the folder is read only up to this age, within which its event would be a duplicate.
const MOVED_AGE_MAX: SignedDuration = SignedDuration::from_hours(5 * 24);

/// How far the server's clock may be behind ours.
const CLOCK_SKEW_MAX: SignedDuration = SignedDuration::from_mins(10);

/// The server compares dates in its own time zone, so a search begins this much earlier.
const DAY: SignedDuration = SignedDuration::from_hours(24);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct MailboxPosition {
    /// The name of the mailbox to which the UIDs belong.
    pub(super) mailbox: String,
    uid_validity: u32,
    pub(super) last_uid: u32,
    /// When reading began, or began again with new UIDs.
    began_at: Timestamp,
    /// All emails that were in the folder at this time have been read.
    pub(super) caught_up_at: Timestamp,
}

impl MailboxPosition {
    /// The position in any mailbox that was read until that time.
    pub(super) fn at_time(at: Timestamp) -> Self {
        Self { mailbox: String::new(), uid_validity: 0, last_uid: 0, began_at: at, caught_up_at: at }
    }

    /// Without a known position, begins with new emails. If its UIDs do not apply, goes back to its time.
    pub(super) fn resume(known: Option<Self>, mailbox: String, folder: FolderState, now: Timestamp) -> Self {
        let FolderState { uid_validity, last_uid, .. } = folder;
        match known {
            Some(known) if known.uid_validity == uid_validity && known.mailbox == mailbox => known,
            Some(known) => Self { mailbox, uid_validity, ..Self::at_time(known.caught_up_at.min(now)) },
            None => Self { mailbox, uid_validity, last_uid, ..Self::at_time(now) },
        }
    }

    /// Emails that the server received before this day are not read.
    pub(super) fn first_day(&self) -> Date {
        (self.began_at - DAY).max(self.caught_up_at - MOVED_AGE_MAX).to_zoned_datetime(TimeZone::UTC).date()
    }

    pub(super) fn age_of(&self, received_at: Option<Timestamp>) -> ItemAge {
        if received_at.is_some_and(|at| at < self.caught_up_at - CLOCK_SKEW_MAX) {
            ItemAge::Earlier
        } else {
            ItemAge::New
        }
    }

    /// Whether it is worth storing. The time alone is stored once a day.
    pub(super) fn is_ahead_of(&self, stored: &Self) -> bool {
        *stored != Self { caught_up_at: stored.caught_up_at, ..self.clone() }
            || self.caught_up_at.duration_since(stored.caught_up_at) > DAY
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut words = text.splitn(5, ' ');
        Some(Self {
            uid_validity: words.next()?.parse().ok()?,
            last_uid: words.next()?.parse().ok()?,
            began_at: words.next()?.parse().ok()?,
            caught_up_at: words.next()?.parse().ok()?,
            mailbox: words.next()?.to_owned(),
        })
    }
}

impl fmt::Display for MailboxPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { mailbox, uid_validity, last_uid, began_at, caught_up_at } = self;
        write!(f, "{uid_validity} {last_uid} {began_at} {caught_up_at} {mailbox}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_goes_back_to_its_time_when_the_uids_do_not_apply() {
        let [monday, friday] = ["2026-03-02T09:00:00Z", "2026-03-06T09:00:00Z"].map(|text| text.parse().unwrap());
        let folder = |uid_validity| FolderState { uid_validity, last_uid: 40, emails: 3 };
        let first = MailboxPosition::resume(None, "a at b".to_owned(), folder(7), monday);
        let resume = |mailbox: &str, uid_validity| {
            MailboxPosition::resume(
                MailboxPosition::parse(&first.to_string()),
                mailbox.to_owned(),
                folder(uid_validity),
                friday,
            )
        };
        assert_eq!((first.last_uid, resume("a at b", 7)), (40, first.clone()));
        for again in [resume("a at b", 8), resume("a at c", 7)] {
            assert_eq!((again.last_uid, again.first_day().to_string()), (0, "2026-03-01".to_owned()));
            assert!(again.age_of(Some(monday - DAY)) == ItemAge::Earlier && again.age_of(Some(monday)) == ItemAge::New);
        }
    }
}
