//! The command line.

use std::ffi::OsString;

use baton_control::clock::WallClock;
use baton_ctl::{Credentials, Endpoints, Exit, Failure, Format, Surroundings, Verb};
use baton_ports::clock::Clock;

use crate::commands::{bench, completions, config, demo, dev, provider, serve};

/// Runs customer journeys on a cluster: events in, the right message out, and every decision explains itself.
#[derive(Debug, clap::Parser)]
#[command(name = "baton", version, after_help = Exit::HELP, max_term_width = 120)]
pub(crate) struct Program {
    /// How answers are printed
    #[arg(short, long, global = true, value_enum, ignore_case = true, default_value_t)]
    output: Format,
    #[command(flatten)]
    endpoints: Endpoints,
    #[command(flatten)]
    credentials: Credentials,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// A throwaway node on this machine, for trying things out
    Dev(dev::Dev),
    /// The whole of it on real purchases, start to finish, with a report
    Demo(demo::Demo),
    /// How many events a cluster takes, how late its timers fire, how it comes back after a crash
    Bench(bench::Bench),
    /// A node
    Serve(serve::Serve),
    /// The configuration of a node
    #[command(subcommand)]
    Config(config::ConfigVerb),
    /// Try a provider of a configuration, or read a recipe
    #[command(subcommand)]
    Provider(provider::ProviderVerb),
    /// What a shell needs to complete commands
    Completions(completions::Completions),
    #[command(flatten)]
    Verb(Verb),
}

impl Program {
    /// Runs the command. `Err` is told on standard error.
    pub(crate) async fn run(self) -> Result<Exit, Failure> {
        let answer = match self.command {
            Command::Dev(command) => return command.run().await,
            Command::Serve(command) => return command.run().await,
            Command::Completions(command) => return command.run(),
            Command::Demo(command) => command.run().await?,
            Command::Bench(command) => {
                // A context alone never has a cluster loaded.
                let named = (!self.endpoints.urls.is_empty())
                    .then(|| self.credentials.client_config(&self.endpoints, &surroundings()));
                command.run(named.transpose()?).await?
            }
            Command::Config(command) => command.run()?,
            Command::Provider(command) => command.run().await?,
            Command::Verb(verb) => verb.run(&self.endpoints, &self.credentials, &surroundings()).await?,
        };
        let printed = answer.print(self.output);
        printed.map_err(|error| Failure::new(Exit::Failed, format!("the answer cannot be printed: {error}"), ""))?;
        Ok(answer.exit)
    }
}

/// A variable that is no text is none that a verb knows.
fn surroundings() -> Surroundings {
    let text = |(name, value): (OsString, OsString)| Some((name.into_string().ok()?, value.into_string().ok()?));
    Surroundings { now: WallClock::default().wall_now(), variables: std::env::vars_os().filter_map(text).collect() }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        Program::command().debug_assert();
    }

    #[test]
    fn a_wrong_command_line_ends_with_the_code_for_usage() {
        let check = |words: &[&str]| {
            let error = Program::try_parse_from(words).unwrap_err();
            assert_eq!(error.exit_code(), i32::from(Exit::Usage.code()), "{words:?}");
        };
        check(&["baton"]);
        check(&["baton", "fly"]);
        check(&["baton", "event", "import", "x.jsonl", "--batch", "2000"]);
        check(&["baton", "customer", "explain", "c", "--journey", "a", "--segment", "b"]);
        check(&["baton", "list", "-o", "xml"]);
        check(&["baton", "dev", "--time-scale", "0"]);
        check(&["baton", "dev", "--time-scale", "1000001"]);
        check(&["baton", "dev", "--time-scale", "2", "--test-clock", "2024-01-01T00:00:00Z"]);
    }

    #[test]
    fn the_schedules_of_backups_say_what_there_is_to_say() {
        let service = include_str!("../../../cluster/systemd/baton-backup.service");
        let command = service.lines().find_map(|line| line.strip_prefix("ExecStart=")).unwrap();
        Program::try_parse_from(command.split_whitespace()).unwrap();
        let job = include_str!("../../../cluster/kubernetes/backup.yaml");
        let arguments = job.lines().find_map(|line| line.trim().strip_prefix("args: [")?.strip_suffix(']')).unwrap();
        let arguments = arguments.split(", ").map(|argument| argument.trim_matches('"'));
        Program::try_parse_from(["baton"].into_iter().chain(arguments)).unwrap();
    }

    #[test]
    fn a_backup_is_taken_or_looked_at() {
        let parse = |words: &str| Program::try_parse_from(format!("baton backup {words}").split_whitespace());
        for words in ["/backups", "s3://shop/baton --keep 3", "verify s3://shop", "-o json list /backups", "./verify"] {
            parse(words).unwrap();
        }
        for words in ["https://minio/shop", "s3://", "verify", "/backups --keep 0", "/backups --s3-endpoint minio"] {
            assert!(parse(words).is_err(), "{words}");
        }
    }

    #[test]
    fn the_help_shows_no_value_of_the_environment() {
        fn check(command: &clap::Command) {
            let shown =
                command.get_arguments().filter(|argument| argument.get_env().is_some_and(|name| name != "USER"));
            assert!(shown.into_iter().all(clap::Arg::is_hide_env_values_set), "{}", command.get_name());
            command.get_subcommands().for_each(check);
        }
        check(&Program::command());
    }

    #[test]
    fn common_flags_may_stand_behind_the_verb() {
        let program = Program::try_parse_from([
            "baton",
            "cluster",
            "check",
            "-o",
            "json",
            "--endpoint",
            "a:1",
            "--endpoint",
            "b:2",
        ]);
        let program = program.unwrap();
        assert_eq!(program.output, Format::Json);
        assert_eq!(program.endpoints.urls, ["a:1", "b:2"]);
    }
}
