//! Helps error messages suggest the name that the author probably meant, or list the valid names.

/// Returns the known name with the smallest edit distance to `name`, if that distance is at most a third of its length.
/// The first one wins a tie.
pub fn closest_name<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let ranked = known.iter().map(|candidate| (edit_distance(name, candidate), *candidate));
    let (edits, meant) = ranked.min_by_key(|(edits, _)| *edits)?;
    (edits * 3 <= meant.chars().count()).then_some(meant)
}

/// Returns the number of insertions, deletions, substitutions and adjacent transpositions between two names. Returns a
/// huge value if either is too long to compare.
pub fn edit_distance(left: &str, right: &str) -> usize {
    const LETTERS_MAX: usize = 64;
    let left: Vec<char> = left.chars().collect();
    let right: Vec<char> = right.chars().collect();
    if left.len().max(right.len()) > LETTERS_MAX {
        return usize::MAX / 3;
    }
    let mut before: Vec<usize> = Vec::new();
    let mut last: Vec<usize> = (0..=right.len()).collect();
    for i in 1..=left.len() {
        let mut row = vec![i];
        for j in 1..=right.len() {
            let replaced = last[j - 1] + usize::from(left[i - 1] != right[j - 1]);
            let mut fewest = replaced.min(last[j] + 1).min(row[j - 1] + 1);
            if i > 1 && j > 1 && left[i - 1] == right[j - 2] && left[i - 2] == right[j - 1] {
                fewest = fewest.min(before[j - 2] + 1);
            }
            row.push(fewest);
        }
        before = std::mem::replace(&mut last, row);
    }
    last[right.len()]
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
