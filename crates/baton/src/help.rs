//! Lists the commands of `baton --help` and `baton cluster --help` under headings.
//!
//! `clap` cannot group subcommands, so the list is rendered here, from each command's own summary.

use clap::Command;

/// A heading and the names of the commands under it. A command that is in no group is not listed.
type Group = (&'static str, &'static [&'static str]);

/// The commands of `baton`.
const GROUPS: &[Group] = &[
    ("Run Baton", &["dev", "demo", "serve", "config", "console"]),
    ("Documents", &["init", "validate", "test", "diff", "apply", "pull", "list", "get", "delete", "schema"]),
    ("Events and customers", &["event", "fan-out", "source", "customer", "segment", "sync", "feed", "erasure"]),
    (
        "Journeys and messages",
        &[
            "journey",
            "broadcast",
            "approval",
            "conversation",
            "message",
            "template",
            "image",
            "catalog",
            "code",
            "suppression",
            "provider",
        ],
    ),
    ("Results and proposals", &["insights", "measure", "trial", "export", "model", "proposal", "mcp"]),
    ("Operate a cluster", &["cluster", "backup", "restore", "bench"]),
    ("Security", &["key", "cert"]),
    ("Set up the command line", &["context", "completions"]),
];

/// The commands of `baton cluster`.
const CLUSTER_GROUPS: &[Group] = &[
    ("Set up", &["init", "token", "ca", "secure", "settings"]),
    ("Inspect", &["status", "health", "check", "jobs", "audit", "diagnose"]),
    ("Nodes", &["drain", "maintenance", "decommission", "recommission", "remove"]),
    ("Shards", &["move", "split", "transfer", "pin", "operations", "watch", "cancel", "rebuild", "release"]),
    ("Balancing", &["plan", "apply-plan", "pause-balancer", "resume-balancer", "throttle"]),
    ("Sending", &["kill-switch", "catch-up"]),
    ("Backup", &["archive"]),
    ("Privacy", &["scrub"]),
    ("Development", &["advance-clock"]),
];

/// Groups the commands in the help of `baton` and of `baton cluster`.
pub(crate) fn with_groups(program: Command) -> Command {
    grouped(program, GROUPS).mut_subcommand("cluster", |cluster| grouped(cluster, CLUSTER_GROUPS))
}

fn grouped(command: Command, groups: &[Group]) -> Command {
    let header = *command.get_styles().get_header();
    let literal = *command.get_styles().get_literal();
    let width = command.get_subcommands().map(|subcommand| subcommand.get_name().len()).max().unwrap_or_default();
    let mut lines = Vec::new();
    for (heading, names) in groups {
        lines.push(format!("{header}{heading}:{header:#}"));
        for name in *names {
            let about = command.find_subcommand(name).map_or_default(summary);
            lines.push(format!("  {literal}{name:width$}{literal:#}  {about}"));
        }
        lines.push(String::new());
    }
    lines.push("Add --help to a command to see its subcommands and options.".to_owned());
    // The list is passed as `before-help`, because braces in the template itself would be read as tags.
    let top = "{about-with-newline}\n{usage-heading} {usage}\n\n{before-help}";
    let template = format!("{top}{header}Options:{header:#}\n{{options}}{{after-help}}");
    command.before_help(lines.join("\n")).help_template(template)
}

fn summary(command: &Command) -> String {
    command.get_about().map_or_default(ToString::to_string)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::program::BatonCli;

    /// The words that a summary may begin with. Add any imperative verb that a new command needs.
    const VERBS: &str = "Add Advance Allow Apply Approve Back Cancel Change Check Collect Convert Correct Count Create \
                         Delete Describe Discard Drop End Estimate Exit Explain Export Find Fit Generate Import Initialise \
                         Inspect Issue Lift List Look Manage Measure Merge Move Pause Pin Plan Preview Print Propose Publish \
                         Finish Read Register Stream Take Release Close \
                         Rebuild Record Reject Remove Render Replay Report Require Resend Restore Resume Retry Revoke Roll Rotate \
                         Run Save Send Serve Set Show Skip Split Start Stop Test Transfer Upload Validate Verify Watch Write";

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let program = BatonCli::command();
        for (command, groups) in [(&program, GROUPS), (program.find_subcommand("cluster").unwrap(), CLUSTER_GROUPS)] {
            let mut visible: Vec<&str> =
                command.get_subcommands().filter(|found| !found.is_hide_set()).map(Command::get_name).collect();
            let mut listed: Vec<&str> = groups.iter().flat_map(|(_, names)| names.iter().copied()).collect();
            visible.sort_unstable();
            listed.sort_unstable();
            assert_eq!(listed, visible);
        }
    }

    #[test]
    fn every_summary_begins_with_a_verb() {
        fn check(command: &Command) {
            let about = summary(command);
            let first = about.split([' ', ',']).next().unwrap();
            assert!(VERBS.split(' ').any(|verb| verb == first), "{}: {about}", command.get_name());
            command.get_subcommands().for_each(check);
        }
        check(&BatonCli::command());
    }

    #[test]
    fn the_help_lists_commands_under_headings() {
        let help = |line: &str| {
            let error = with_groups(BatonCli::command()).try_get_matches_from(line.split(' ')).unwrap_err();
            error.to_string().split_whitespace().collect::<Vec<_>>().join(" ")
        };
        for line in ["baton", "baton -h", "baton --help", "baton help"] {
            let text = help(line);
            for part in ["Usage: baton", "Run Baton: dev Start", "serve Run a", "--endpoint", "Exit codes:"] {
                assert!(text.contains(part), "`{line}` lacks `{part}`: {text}");
            }
        }
        for line in ["baton cluster", "baton cluster -h", "baton help cluster"] {
            assert!(help(line).contains("Set up: init Initialise"), "{line}");
        }
    }
}
