//! Tests parsing of the interactive commands.

use super::*;

#[test]
fn lines_parse_or_give_an_error() {
    let table = [
        ("status", Ok(PromptCommand::Status)),
        ("  kill   2 ", Ok(PromptCommand::Kill(2))),
        ("cut 1 2", Ok(PromptCommand::Cut(1, 2))),
        ("slow 1 3 250", Ok(PromptCommand::Slow { one: 1, other: 3, milliseconds: 250 })),
        ("quit", Ok(PromptCommand::Quit)),
        ("kill two", Err("`two` is not a node number")),
        ("slow 1 3 x", Err("`x` is not a number of milliseconds")),
        ("kill", Err("unknown command `kill`: type `help` for a list")),
        ("cut 1 2 3", Err("unknown command `cut 1 2 3`: type `help` for a list")),
    ];
    for (line, expected) in table {
        assert_eq!(line.parse::<PromptCommand>(), expected.map_err(str::to_owned), "{line}");
    }
}

#[test]
fn help_shows_every_command() {
    let verbs = "status kill stop restart pause resume cut isolate silence slow heal quit";
    for verb in verbs.split(' ') {
        assert!(HELP.contains(&format!(" {verb} ")), "{verb}");
    }
}
