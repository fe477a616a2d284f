//! Checks that the commands quoted in Markdown files exist.

#[cfg(test)]
mod tests;

use clap::{Command, CommandFactory as _};

use crate::tidy::finding::TidyFinding;
use crate::tidy::markdown::{CodeBlock, MarkdownFile};
use crate::tidy::tree::SourceTree;
use crate::tidy::{command_line, shell};

/// Cargo's own subcommands and the plug-ins that the manual may quote.
const CARGO_SUBCOMMANDS: &[&str] = &[
    "add",
    "bench",
    "build",
    "check",
    "clean",
    "clippy",
    "deny",
    "doc",
    "fetch",
    "fmt",
    "fuzz",
    "install",
    "metadata",
    "miri",
    "nextest",
    "run",
    "semver-checks",
    "test",
    "tree",
    "update",
    "vendor",
];
/// The package that `cargo run` runs without `-p`.
const DEFAULT_PACKAGE: &str = "baton";
/// The languages of code blocks that hold commands.
const SHELLS: &[&str] = &["", "sh", "bash", "shell"];
/// The language of code blocks that also show output. There, commands begin with `$ `.
const TERMINAL: &str = "console";
/// The prefixes that mark inline code as a command.
const PROGRAMS: &[&str] = &["baton ", "cargo "];

/// Checks the commands of Cargo and of `cargo xtask`.
pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut xtask = crate::Cli::command();
    xtask.build();
    check_each(tree, |words| match cargo_subcommand(words) {
        Some(("xtask", rest)) => command_line::validate(&xtask, rest),
        Some((subcommand, rest)) => validate_cargo(tree, subcommand, rest),
        None => Ok(()),
    })
}

/// Checks the commands that start `program`, directly or through `cargo run`.
pub fn check_program(tree: &SourceTree, mut program: Command) -> Vec<TidyFinding> {
    program.build();
    check_each(tree, |words| {
        let arguments = match cargo_subcommand(words) {
            Some(("run", rest)) if package(rest)?.unwrap_or(DEFAULT_PACKAGE) == program.get_name() => {
                rest.splitn(2, |word| word == "--").nth(1)
            }
            _ => arguments_of(program.get_name(), words),
        };
        command_line::validate(&program, arguments.unwrap_or_default())
    })
}

fn check_each(tree: &SourceTree, validate: impl Fn(&[String]) -> Result<(), String>) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for document in &tree.documents {
        for (line, command) in commands(document) {
            if let Err(what) = validate(&command) {
                findings.push(TidyFinding::new(&document.path, line, what, "quote a command that exists"));
            }
        }
    }
    findings
}

/// The words of each command that a document quotes, with its line.
fn commands(document: &MarkdownFile) -> Vec<(usize, Vec<String>)> {
    let blocks = document.blocks.iter().filter_map(|block| Some((block.line, shell_input(block)?)));
    let inline = document.code.iter().filter(|code| PROGRAMS.iter().any(|program| code.text.starts_with(program)));
    let texts = blocks.chain(inline.map(|code| (code.line, code.text.clone())));
    let commands = texts.flat_map(|(line, text)| {
        shell::commands(&text)
            .into_iter()
            .map(move |command| (line + command.line, strip_prompt_and_variables(command.words)))
    });
    commands.collect()
}

/// Returns the lines of a code block that a user would type, or `None` if it is not a shell block.
fn shell_input(block: &CodeBlock) -> Option<String> {
    if SHELLS.contains(&block.language.as_str()) {
        return Some(block.text.clone());
    }
    let typed = block.text.lines().map(|line| line.strip_prefix("$ ").unwrap_or_default());
    (block.language == TERMINAL).then(|| typed.collect::<Vec<_>>().join("\n"))
}

fn strip_prompt_and_variables(words: Vec<String>) -> Vec<String> {
    words.into_iter().skip_while(|word| word == "$" || (word.contains('=') && !word.starts_with('-'))).collect()
}

/// The arguments of a command, if it starts `program`.
fn arguments_of<'w>(program: &str, words: &'w [String]) -> Option<&'w [String]> {
    let (path, arguments) = words.split_first()?;
    (path.rsplit('/').next() == Some(program)).then_some(arguments)
}

/// The subcommand of a Cargo command, which may follow a toolchain, and its arguments.
fn cargo_subcommand(words: &[String]) -> Option<(&str, &[String])> {
    let mut arguments = arguments_of("cargo", words)?.iter();
    let subcommand = arguments.find(|word| !word.starts_with('+'))?;
    Some((subcommand, arguments.as_slice()))
}

fn validate_cargo(tree: &SourceTree, subcommand: &str, arguments: &[String]) -> Result<(), String> {
    let is_known = |name: &str| name.starts_with(['-', '<', '…']) || CARGO_SUBCOMMANDS.contains(&name);
    if let Some(unknown) = subcommand.split('|').find(|name| !is_known(name)) {
        return Err(format!("cargo has no subcommand `{unknown}`"));
    }
    match package(arguments)? {
        Some(name) if !name.starts_with('<') && tree.members.iter().all(|member| member.name != name) => {
            Err(format!("the workspace has no package `{name}`"))
        }
        _ => Ok(()),
    }
}

/// The package that `-p` names in Cargo's own arguments.
fn package(arguments: &[String]) -> Result<Option<&str>, String> {
    let mut own = arguments.iter().map(String::as_str).take_while(|word| *word != "--");
    if !own.any(|word| word == "-p" || word == "--package") {
        return Ok(None);
    }
    own.next().map(Some).ok_or_else(|| "`-p` needs a package name".to_owned())
}
