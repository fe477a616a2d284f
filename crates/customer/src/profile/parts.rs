//! The times of the *parts* of the traits `group` and `lists`. Each of a group's traits and each list has its own time,
//! so that events about different parts can arrive in any order. An event that sets a whole trait states all its parts.
//! The trait `tags` has the time at which each tag was removed.

use baton_model::profile::Profile;
use baton_model::tags::{TAGS_TRAIT, TagChanges, tag_text};
use baton_model::value::Value;
use jiff::Timestamp;

/// The part whose time is that of the last event that set the whole trait.
pub(super) const WHOLE: &str = "";

/// Returns when an event last changed this part.
pub(super) fn own_time(profile: &Profile, name: &str, part: &str) -> Option<Timestamp> {
    profile.trait_times.others.get(&path(name, part))
}

/// Whether an event that happened after `at` has stated this part, by itself or with the whole trait.
pub(crate) fn is_overtaken(profile: &Profile, name: &str, part: &str, at: Timestamp) -> bool {
    own_time(profile, name, part).max(own_time(profile, name, WHOLE)) > Some(at)
}

/// Records that these parts were stated at `at`.
pub(crate) fn touch<'p>(profile: &mut Profile, name: &str, parts: impl IntoIterator<Item = &'p str>, at: Timestamp) {
    let paths: Vec<_> = parts.into_iter().map(|part| path(name, part)).collect();
    profile.touch_traits(&paths, at);
}

/// Records when these changes removed their tags.
pub(super) fn note_removed_tags(profile: &mut Profile, changes: &TagChanges, at: Timestamp) {
    let removed: Vec<_> = changes.remove.iter().map(tag_text).collect();
    touch(profile, TAGS_TRAIT, removed.iter().map(String::as_str), at);
}

/// Whether someone has removed this tag since `at`, so that a file of that time must not add it again.
pub fn was_tag_removed_after(profile: &Profile, tag: &Value, at: Timestamp) -> bool {
    own_time(profile, TAGS_TRAIT, &tag_text(tag)) > Some(at)
}

fn path(name: &str, part: &str) -> String {
    format!("{name}.{part}")
}
