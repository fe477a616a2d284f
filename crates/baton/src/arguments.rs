//! Parsing rules that apply to every command: the error for an invalid time, and `--wait DURATION` with a space.

use std::any::TypeId;
use std::ffi::OsString;

use clap::error::ContextKind;
use clap::{Arg, ArgMatches, Command};
use jiff::Timestamp;

/// Makes every argument that is a point in time show the expected form when it is invalid.
pub(crate) fn with_time_errors(command: Command) -> Command {
    let explain = |argument: Arg| {
        let is_time = argument.get_value_parser().type_id() == TypeId::of::<Timestamp>();
        if is_time { argument.value_parser(time) } else { argument }
    };
    command.mut_args(explain).mut_subcommands(with_time_errors)
}

fn time(text: &str) -> Result<Timestamp, String> {
    let expected = "expected a valid date and time with a UTC offset, such as `2026-03-05T10:00:00Z`";
    text.parse::<Timestamp>().map_err(|_| expected.to_owned())
}

/// Parses the words as they are. If that fails, reads `--wait 2s` as `--wait=2s`.
///
/// `--wait` is declared with `require_equals`, because its value is optional and the 3 in `drain --wait 3` is a node.
pub(crate) fn parse(command: &mut Command, mut words: Vec<OsString>) -> Result<ArgMatches, clap::Error> {
    let error = match command.try_get_matches_from_mut(&words) {
        Ok(matches) => return Ok(matches),
        Err(error) => error,
    };
    let unexpected = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    let is_value =
        |word: &str| !word.starts_with('-') && (word.parse::<u64>().is_err() || unexpected.as_deref() == Some(word));
    let index = words.windows(2).position(|pair| pair[0] == "--wait" && pair[1].to_str().is_some_and(is_value));
    let Some(index) = index else { return Err(error) };
    let value = words.remove(index + 1);
    words[index].push("=");
    words[index].push(value);
    command.try_get_matches_from_mut(words)
}

#[cfg(test)]
mod tests {
    use crate::program::BatonCli;

    /// The parsed command in its debug form, or the error.
    fn parsed(line: &str) -> Result<String, String> {
        let words = ["baton"].into_iter().chain(line.split(' ')).map(Into::into).collect();
        BatonCli::from_words(words).map(|program| format!("{program:?}")).map_err(|error| error.to_string())
    }

    #[test]
    fn natural_forms_are_accepted() {
        for (natural, standard) in [
            ("cluster health --wait 2s", "cluster health --wait=2s"),
            ("cluster drain --wait 2s 3", "cluster drain 3 --wait=2s"),
            ("cluster drain --wait 3", "cluster drain 3 --wait"),
            ("message list --state sent", "message list --state accepted"),
            ("journey stats --days 2w", "journey stats --days 14"),
        ] {
            assert_eq!(parsed(natural).unwrap(), parsed(standard).unwrap());
        }
        for line in ["apply a.yaml", "validate -f a.yaml b.yaml", "journey preview -", "apply -f a.yaml"] {
            parsed(line).unwrap();
        }
        assert!(parsed("cluster advance-clock 2026-03-05T11:00:00+01:00").unwrap().contains("2026-03-05T10:00:00Z"));
    }

    #[test]
    fn an_error_shows_the_expected_form() {
        let time = "such as `2026-03-05T10:00:00Z`";
        for (line, expected) in [
            ("cluster advance-clock 2d", time),
            ("customer pause ada --until tomorrow", time),
            ("message list --since 2026-03-05", time),
            ("dev --test-clock 2026-03-05T10:00:00", time),
            ("cluster health --wait 30", "such as `30m`"),
            ("cluster drain 3 --wait soon", "such as `30m`"),
            ("cluster drain --wait 3 --fast", "'--fast'"),
            ("journey stats --days 0", "at least 1 day"),
            ("apply", "PATH"),
        ] {
            let error = parsed(line).unwrap_err();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
