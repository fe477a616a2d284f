//! Helps error messages suggest the name that the author probably meant, or list the valid names.

/// Returns the known name with the smallest edit distance to `name`, if that distance is at most a third of its length.
/// The first one wins a tie.
pub fn closest_name<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let ranked = known.iter().map(|candidate| (edit_distance(name, candidate), *candidate));
    let (edits, closest) = ranked.min_by_key(|(edits, _)| *edits)?;
    (edits * 3 <= closest.chars().count()).then_some(closest)
}

/// Returns the number of insertions, deletions, substitutions and adjacent transpositions between two names. Returns a
/// huge value if either is too long to compare.
pub fn edit_distance(left: &str, right: &str) -> usize {
    const LETTERS_MAX: usize = 64;
    if left.chars().count().max(right.chars().count()) > LETTERS_MAX {
        return usize::MAX / 3;
    }
    strsim::osa_distance(left, right)
}

/// Formats names as a list of alternatives for an error message.
pub fn one_of(names: &[&str]) -> String {
    let quoted: Vec<_> = names.iter().map(|name| format!("`{name}`")).collect();
    match quoted.as_slice() {
        [] => "nothing".to_owned(),
        [only] => only.clone(),
        [firsts @ .., last] => format!("{} or {last}", firsts.join(", ")),
    }
}
