//! Checks that the commands quoted in Markdown files exist.

use crate::tidy::finding::TidyFinding;
use crate::tidy::markdown::{CodeBlock, MarkdownFile};
use crate::tidy::program::CliGrammar;
use crate::tidy::shell;
use crate::tidy::tables::programs::{BATON, CARGO_SUBCOMMANDS, LOCAL_CLUSTER, XTASK};
use crate::tidy::tree::SourceTree;

/// The languages of code blocks that hold commands.
const SHELLS: &[&str] = &["", "sh", "bash", "shell"];
/// The language of code blocks that also show output. There, commands begin with `$ `.
const TERMINAL: &str = "console";
/// The prefixes that mark inline code as a command.
const PROGRAMS: &[&str] = &["baton ", "cargo "];

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let judge = CommandChecker {
        tree,
        baton: CliGrammar::for_program(&BATON, tree),
        local_cluster: CliGrammar::for_program(&LOCAL_CLUSTER, tree),
        xtask: CliGrammar::for_program(&XTASK, tree),
    };
    let mut findings = Vec::new();
    for document in &tree.documents {
        for (line, command) in commands(document) {
            if let Err(what) = judge.command(&command) {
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

struct CommandChecker<'a> {
    tree: &'a SourceTree,
    baton: CliGrammar,
    local_cluster: CliGrammar,
    xtask: CliGrammar,
}

impl CommandChecker<'_> {
    fn command(&self, words: &[String]) -> Result<(), String> {
        let Some((program, arguments)) = words.split_first() else { return Ok(()) };
        match program.rsplit('/').next() {
            Some("baton") => self.baton.validate(arguments),
            Some("baton-local-cluster") => self.local_cluster.validate(arguments),
            Some("cargo") => self.cargo(arguments),
            _ => Ok(()),
        }
    }

    fn cargo(&self, arguments: &[String]) -> Result<(), String> {
        let is_toolchain = |word: &String| word.starts_with('+');
        let arguments = &arguments[arguments.iter().take_while(|word| is_toolchain(word)).count()..];
        let Some((verb, rest)) = arguments.split_first() else { return Ok(()) };
        if verb == "xtask" {
            return self.xtask.validate(rest);
        }
        let is_known = |verb: &str| verb.starts_with(['-', '<', '…']) || CARGO_SUBCOMMANDS.contains(&verb);
        if let Some(unknown) = verb.split('|').find(|verb| !is_known(verb)) {
            return Err(format!("cargo has no subcommand `{unknown}`"));
        }
        let (for_cargo, for_program) = split_at_dashes(rest);
        match self.package(for_cargo)? {
            _ if verb != "run" => Ok(()),
            None => self.baton.validate(for_program),
            Some(package) if package == BATON.name => self.baton.validate(for_program),
            Some(package) if package == LOCAL_CLUSTER.name => self.local_cluster.validate(for_program),
            Some(_) => Ok(()),
        }
    }

    /// The package that `-p` names.
    fn package<'w>(&self, words: &'w [String]) -> Result<Option<&'w str>, String> {
        let Some(position) = words.iter().position(|word| word == "-p" || word == "--package") else { return Ok(None) };
        let Some(package) = words.get(position + 1) else { return Err("`-p` needs a package name".to_owned()) };
        let is_placeholder = package.starts_with('<');
        if !is_placeholder && !self.tree.members.iter().any(|member| member.name == *package) {
            return Err(format!("the workspace has no package `{package}`"));
        }
        Ok(Some(package))
    }
}

fn split_at_dashes(words: &[String]) -> (&[String], &[String]) {
    match words.iter().position(|word| word == "--") {
        Some(position) => (&words[..position], &words[position + 1..]),
        None => (words, &[]),
    }
}
