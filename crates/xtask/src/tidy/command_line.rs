//! Checks the subcommands and flags of a quoted command line against a program's `clap` definition.
//!
//! clap cannot parse such a line itself, because the manual leaves out arguments, and writes placeholders and
//! alternatives. Positional arguments and the values of flags are not checked.

use clap::{Arg, Command};

/// Checks the `words` that follow the name of `command`, which must be [built](Command::build).
pub fn validate(command: &Command, words: &[String]) -> Result<(), String> {
    let mut rest = words.iter();
    while let Some(word) = rest.next().filter(|word| *word != "--") {
        let flag = word.trim_matches(['[', ']']);
        // `baton backup`, for example, takes either a location or a subcommand.
        let is_argument = command.get_positionals().next().is_some() && command.find_subcommand(word).is_none();
        if is_flag(flag) {
            if takes_next(command, flag)? {
                rest.next();
            }
        } else if command.has_subcommands() && !is_argument {
            return validate_subcommands(command, word, rest.as_slice());
        }
    }
    Ok(())
}

/// Returns all spellings of a flag, including hidden aliases.
pub fn flag_names(flag: &Arg) -> impl Iterator<Item = String> {
    let long = flag.get_long().into_iter().chain(flag.get_all_aliases().unwrap_or_default());
    let short = flag.get_short().into_iter().chain(flag.get_all_short_aliases().unwrap_or_default());
    long.map(|name| format!("--{name}")).chain(short.map(|letter| format!("-{letter}")))
}

/// Checks `word`, which is one subcommand or several as in `pause|resume`, and the words after it.
fn validate_subcommands(command: &Command, word: &str, rest: &[String]) -> Result<(), String> {
    if is_placeholder(word) {
        return Ok(());
    }
    word.split('|').try_for_each(|name| {
        let subcommand = command.find_subcommand(name).ok_or_else(|| lacks(command, "subcommand", name))?;
        validate(subcommand, rest)
    })
}

/// Whether the word after a flag is its value. `word` may be several flags, as in `--from|--to`.
fn takes_next(command: &Command, word: &str) -> Result<bool, String> {
    let mut takes_next = false;
    for (name, has_value) in word.split('|').filter(|flag| is_flag(flag)).map(name_of) {
        let found = command.get_arguments().find(|flag| flag_names(flag).any(|known| known == name));
        let found = found.ok_or_else(|| lacks(command, "flag", name))?;
        takes_next |= !has_value && found.get_num_args().is_some_and(|values| values.min_values() > 0);
    }
    Ok(takes_next)
}

fn lacks(command: &Command, what: &str, name: &str) -> String {
    format!("`{}` has no {what} `{name}`", command.get_bin_name().unwrap_or(command.get_name()))
}

fn is_placeholder(word: &str) -> bool {
    word.starts_with(['<', '[', '…', '.']) || word.chars().all(|letter| letter.is_ascii_uppercase())
}

/// Whether `word` is a flag, unlike `-` for standard input, a negative number, or the placeholder `--…`.
fn is_flag(word: &str) -> bool {
    let name = word.strip_prefix("--").or_else(|| word.strip_prefix('-')).unwrap_or_default();
    name.starts_with(|letter: char| letter.is_ascii_alphabetic()) && !name.contains('…')
}

/// Returns the name of a flag, and whether the same word contains its value.
fn name_of(flag: &str) -> (&str, bool) {
    match flag.find('=') {
        Some(end) => (&flag[..end], true),
        None if flag.starts_with("--") => (flag, false),
        None => (&flag[..2], flag.len() > 2),
    }
}
