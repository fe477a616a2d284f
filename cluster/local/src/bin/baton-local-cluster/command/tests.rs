//! Lines and what they mean.

use super::*;

#[test]
fn lines_are_understood_or_explained() {
    let table = [
        ("status", Ok(Command::Status)),
        ("  kill   2 ", Ok(Command::Kill(2))),
        ("cut 1 2", Ok(Command::Cut(1, 2))),
        ("slow 1 3 250", Ok(Command::Slow { one: 1, other: 3, milliseconds: 250 })),
        ("quit", Ok(Command::Quit)),
        ("kill two", Err("`two` is not a node number")),
        ("slow 1 3 x", Err("`x` is not a number of milliseconds")),
        ("kill", Err("unknown command `kill`: type `help` for a list")),
        ("cut 1 2 3", Err("unknown command `cut 1 2 3`: type `help` for a list")),
    ];
    for (line, expected) in table {
        assert_eq!(line.parse::<Command>(), expected.map_err(str::to_owned), "{line}");
    }
}

#[test]
fn help_shows_every_command() {
    let verbs = "status kill stop restart pause resume cut isolate silence slow heal quit";
    for verb in verbs.split(' ') {
        assert!(HELP.contains(&format!(" {verb} ")), "{verb}");
    }
}
