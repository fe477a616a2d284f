//! The command line.

use std::ffi::OsString;

use baton_control::clock::WallClock;
use baton_ctl::{CliError, CliExit, CredentialArgs, Endpoints, McpArgs, OutputFormat, ProcessEnv, Verb};
use baton_ports::clock::Clock;
use clap::{CommandFactory, FromArgMatches};

use crate::commands::{bench, completions, config, demo, dev, init, provider, schema, serve, test, validate};
use crate::{arguments, help};

/// Run customer journeys on a cluster: receive events, send messages and explain every decision.
#[derive(Debug, clap::Parser)]
#[command(name = "baton", version, after_help = CliExit::HELP, max_term_width = 120)]
pub(crate) struct BatonCli {
    /// Output format
    #[arg(short, long, value_name = "FORMAT", global = true, value_enum, ignore_case = true, default_value_t)]
    #[arg(help_heading = "Global options")]
    output: OutputFormat,
    #[command(flatten)]
    endpoints: Endpoints,
    #[command(flatten)]
    credentials: CredentialArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Start a temporary cluster for local development
    ///
    /// All data is kept in a temporary directory and deleted on exit. Messages are written to a file instead of being
    /// sent.
    Dev(dev::DevArgs),
    /// Replay real purchases through the example journeys and print a report
    ///
    /// The demo starts a temporary cluster, publishes the example journeys and replays 18 months of purchases.
    Demo(demo::DemoArgs),
    /// Measure ingest throughput, timer latency and crash recovery
    ///
    /// Each benchmark ends by verifying that nothing was lost or duplicated.
    Bench(bench::BenchArgs),
    /// Run a Baton node
    ///
    /// The node shuts down gracefully on Ctrl-C and SIGTERM.
    Serve(serve::ServeArgs),
    /// Check or print the configuration of a node
    #[command(subcommand)]
    Config(config::ConfigVerb),
    /// Test a delivery provider, or print a provider recipe
    #[command(subcommand)]
    Provider(provider::ProviderVerb),
    Mcp(McpArgs),
    /// Create a project with a journey, its tests, editor settings and a CI workflow
    ///
    /// To initialise a cluster instead, run `baton cluster init`.
    Init(init::InitProjectArgs),
    /// Test journeys in simulated time, without a node
    ///
    /// Runs every `*.test.txt` file against the documents. Exits with code 7 if a test fails.
    Test(test::TestArgs),
    /// Print the JSON Schema of the documents
    ///
    /// Editors use the schema to complete and check YAML files. The output is always JSON, and no node is needed.
    Schema(schema::SchemaArgs),
    /// Generate a shell completion script
    ///
    /// For example, in Bash: `source <(baton completions bash)`
    Completions(completions::CompletionsArgs),
    #[command(flatten)]
    Verb(Verb),
}

impl BatonCli {
    /// Parses the arguments of the process. Exits after printing the help, the version or a usage error.
    pub(crate) fn from_command_line() -> Self {
        Self::from_words(std::env::args_os().collect()).unwrap_or_else(|error| error.exit())
    }

    /// Parses a command line that begins with the name of the program.
    pub(crate) fn from_words(words: Vec<OsString>) -> Result<Self, clap::Error> {
        let mut command = help::with_groups(arguments::with_time_errors(Self::command()));
        let matches = arguments::parse(&mut command, words)?;
        Self::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
    }

    /// Runs the command. The caller prints an error to standard error.
    pub(crate) async fn run(self) -> Result<CliExit, CliError> {
        let output = match self.command {
            Command::Dev(command) => return command.run(&process_env()).await,
            Command::Serve(command) => return command.run(&process_env()).await,
            Command::Completions(command) => return command.run(),
            Command::Schema(command) => return command.run(),
            Command::Mcp(command) => return command.run(&self.endpoints, &self.credentials, &process_env()).await,
            Command::Demo(command) => command.run().await?,
            Command::Bench(command) => {
                // A benchmark loads an existing cluster only with an explicit endpoint, never because of a context.
                let named = (!self.endpoints.urls.is_empty())
                    .then(|| self.credentials.client_config(&self.endpoints, &process_env()));
                command.run(named.transpose()?).await?
            }
            Command::Config(command) => command.run()?,
            Command::Provider(command) => command.run().await?,
            Command::Init(command) => command.run()?,
            Command::Test(command) => command.run()?,
            Command::Verb(Verb::Validate(verb)) if verb.offline => verb.run_offline(validate::offline)?,
            Command::Verb(verb) => verb.run(&self.endpoints, &self.credentials, &process_env()).await?,
        };
        let printed = output.print(self.output);
        printed.map_err(|error| CliError::new(CliExit::Failed, format!("cannot print the output: {error}"), ""))?;
        Ok(output.exit)
    }
}

/// Captures the time and the environment. Skips variables that are not Unicode, which no command uses.
fn process_env() -> ProcessEnv {
    let text = |(name, value): (OsString, OsString)| Some((name.into_string().ok()?, value.into_string().ok()?));
    ProcessEnv { now: WallClock::default().wall_now(), variables: std::env::vars_os().filter_map(text).collect() }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[test]
    fn clap_definition_is_valid() {
        BatonCli::command().debug_assert();
    }

    #[test]
    fn the_manual_quotes_only_commands_that_exist() {
        xtask::assert_quoted_commands_exist(BatonCli::command());
    }

    /// Every spelling of a command and its subcommands, with their flags, the flags' values and their variables.
    fn spellings(command: &clap::Command) -> Vec<String> {
        let mut suffixes = vec![String::new()];
        for flag in command.get_arguments() {
            let scope = if flag.is_global_set() { " …" } else { "" };
            let values = if flag.get_action().takes_values() { flag.get_possible_values() } else { Vec::new() };
            for name in xtask::flag_names(flag) {
                suffixes.push(format!("{scope} {name}"));
                let values = values.iter().flat_map(clap::builder::PossibleValue::get_name_and_aliases);
                suffixes.extend(values.map(|value| format!("{scope} {name} {value}")));
                suffixes.extend(flag.get_env().map(|variable| format!("{scope} {name} ${}", variable.display())));
            }
        }
        suffixes.extend(command.get_subcommands().flat_map(spellings).map(|line| format!(" {line}")));
        let names = command.get_all_aliases().chain([command.get_name()]);
        names.flat_map(|name| suffixes.iter().map(move |suffix| format!("{name}{suffix}"))).collect()
    }

    #[test]
    fn no_released_command_or_flag_has_gone() {
        baton_testkit::released::assert_still_offered("commands.txt", spellings(&BatonCli::command()));
    }

    #[test]
    fn a_wrong_command_line_ends_with_the_code_for_usage() {
        let check = |words: &[&str]| {
            let error = BatonCli::try_parse_from(words).unwrap_err();
            assert_eq!(error.exit_code(), i32::from(CliExit::Usage.code()), "{words:?}");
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
    fn help_shows_every_command_and_every_name_of_a_flag() {
        fn check(command: &clap::Command) {
            let name = command.get_name();
            assert!(!command.is_hide_set() && command.get_aliases().next().is_none(), "{name}");
            for flag in command.get_arguments() {
                assert_eq!(flag.get_aliases().unwrap_or_default(), [""; 0], "{name} {flag}");
            }
            command.get_subcommands().for_each(check);
        }
        let mut program = BatonCli::command();
        program.build();
        check(&program);
    }

    #[test]
    fn systemd_backup_command_parses() {
        let service = include_str!("../../../cluster/systemd/baton-backup.service");
        let command = service.lines().find_map(|line| line.strip_prefix("ExecStart=")).unwrap();
        BatonCli::try_parse_from(command.split_whitespace()).unwrap();
    }

    #[test]
    fn backup_takes_a_location_or_a_subcommand() {
        let parse = |words: &str| BatonCli::try_parse_from(format!("baton backup {words}").split_whitespace());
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
        check(&BatonCli::command());
    }

    #[test]
    fn global_flags_may_follow_the_subcommand() {
        let program = BatonCli::try_parse_from([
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
        assert_eq!(program.output, OutputFormat::Json);
        assert_eq!(program.endpoints.urls, ["a:1", "b:2"]);
    }
}
