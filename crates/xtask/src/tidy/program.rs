//! The subcommands and flags that a program accepts, read from the `clap` derives in its sources.
//!
//! Reading the sources avoids building the program. Positional arguments and the values of flags are not checked.

mod declaration;

use declaration::{ClapDeclaration, ClapFlag, ClapTypeName};

use super::tables::programs::QuotedProgram;
use super::tree::SourceTree;

pub struct CliGrammar {
    program: &'static str,
    declarations: Vec<ClapDeclaration>,
}

/// The words that are valid at one position of a command line.
struct AllowedWords<'a> {
    subcommands: Vec<&'a (String, ClapTypeName)>,
    flags: Vec<&'a ClapFlag>,
    takes_argument: bool,
}

impl CliGrammar {
    pub fn for_program(program: &'static QuotedProgram, tree: &SourceTree) -> Self {
        let is_part = |path: &str| program.directories.iter().any(|directory| path.starts_with(directory));
        let sources = tree.sources.iter().filter(|source| is_part(&source.path) && !source.is_test);
        Self { program: program.name, declarations: sources.flat_map(declaration::read).collect() }
    }

    /// Checks that the program has the subcommands and flags in `words`, which follow its name.
    pub fn validate(&self, words: &[String]) -> Result<(), String> {
        match self.declarations.iter().find(|found| found.is_root) {
            Some(root) => self.validate_words(self.program, root, &[], words),
            None => Err(format!("the sources of `{}` do not define a command-line parser", self.program)),
        }
    }

    /// Checks the words after `prefix`, the command that `here` declares. `inherited_flags` may appear anywhere.
    fn validate_words(
        &self,
        prefix: &str,
        here: &ClapDeclaration,
        inherited_flags: &[&ClapFlag],
        words: &[String],
    ) -> Result<(), String> {
        let mut choice = self.allowed_words(here)?;
        choice.flags.extend(inherited_flags);
        let mut rest = words.iter();
        while let Some(word) = rest.next().filter(|word| *word != "--") {
            let flag = word.trim_matches(['[', ']']);
            if is_flag(flag) {
                if choice.takes_next(prefix, flag)? {
                    rest.next();
                }
            } else if !choice.subcommands.is_empty() && !choice.is_argument(word) {
                return self.validate_subcommands(prefix, &choice, word, rest.as_slice());
            }
        }
        Ok(())
    }

    /// Checks `word`, which is one subcommand or several as in `pause|resume`, and the words after it.
    fn validate_subcommands(
        &self,
        prefix: &str,
        choice: &AllowedWords<'_>,
        word: &str,
        rest: &[String],
    ) -> Result<(), String> {
        if word == "help" || is_placeholder(word) {
            return Ok(());
        }
        let globals: Vec<&ClapFlag> = choice.flags.iter().copied().filter(|flag| flag.is_global).collect();
        for verb in word.split('|') {
            let found = choice.subcommands.iter().find(|(name, _)| name == verb);
            let (_, next) = found.ok_or_else(|| format!("`{prefix}` has no subcommand `{verb}`"))?;
            if let Some(next) = self.find(next) {
                self.validate_words(&format!("{prefix} {verb}"), next, &globals, rest)?;
            }
        }
        Ok(())
    }

    /// Collects the subcommands and flags of a declaration and of the types that it includes.
    fn allowed_words<'a>(&'a self, here: &'a ClapDeclaration) -> Result<AllowedWords<'a>, String> {
        let mut choice = AllowedWords {
            subcommands: here.subcommands.iter().collect(),
            flags: here.flags.iter().collect(),
            takes_argument: here.takes_argument,
        };
        for name in here.parts.iter().filter(|name| **name != here.name) {
            let part = self
                .find(name)
                .ok_or_else(|| format!("`{}` is not declared in the files that tidy reads", name.identifier))?;
            let part = self.allowed_words(part)?;
            choice.subcommands.extend(part.subcommands);
            choice.flags.extend(part.flags);
            choice.takes_argument |= part.takes_argument;
        }
        Ok(choice)
    }

    /// Finds the declaration in the name's module, or else the only one with that name. Imports are not resolved.
    fn find(&self, name: &ClapTypeName) -> Option<&ClapDeclaration> {
        let mut namesakes = self.declarations.iter().filter(|found| found.name.identifier == name.identifier);
        match self.declarations.iter().find(|found| found.name == *name) {
            Some(found) => Some(found),
            None => namesakes.next().filter(|_| namesakes.next().is_none()),
        }
    }
}

impl AllowedWords<'_> {
    /// Whether `word` is a positional argument. `baton backup`, for example, takes either a location or a subcommand.
    fn is_argument(&self, word: &str) -> bool {
        self.takes_argument && self.subcommands.iter().all(|(verb, _)| verb != word)
    }

    /// Whether the word after a flag is its value. `word` may be several flags, as in `--from|--to`.
    fn takes_next(&self, prefix: &str, word: &str) -> Result<bool, String> {
        let mut takes_next = false;
        for flag in word.split('|').filter(|flag| is_flag(flag)) {
            let (name, has_value) = name_of(flag);
            if matches!(name, "--help" | "-h") {
                continue;
            }
            let found = self.flags.iter().find(|flag| flag.names.iter().any(|known| known == name));
            let found = found.ok_or_else(|| format!("`{prefix}` has no flag `{name}`"))?;
            takes_next |= found.takes_value && !has_value;
        }
        Ok(takes_next)
    }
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
