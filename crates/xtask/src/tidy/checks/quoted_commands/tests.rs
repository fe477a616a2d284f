//! Checks quoted commands against a small program.

use clap::{Command, arg};

use super::{SourceTree, check_program};

const PAGE: &str = r#"In order: `baton`, `baton-client`, `baton --version`, `baton -o json --endpoint a:1 --quiet customer pause ID --dry-run`,
`baton customer pause|resume <ID> [--dry-run]`, `baton watch 1 --during="a --day" -f2h -- --anything`, `baton status --help`,
`baton … --quiet`, `baton customer VERB`, `cargo <verb>`, `cargo build|test`, `baton help customer`, `baton watch --…`.

| in breach | |
|---|---|
| `baton customer pause\|stop` | `baton customer` |
| `baton status --quiet` | `baton --dry-run status` |

1. `baton customer pause --dry-run|--wet-run`, `baton watch 5 -x` and `cargo build|frobnicate`

```sh
baton watch 1 --for '2
  hours' \
    --dryrun   # it's not there
cat > notes.txt <<'END'
baton nonsense 'tis
END
(baton status --all) | baton statuses; echo "baton \" nonsense" $(baton stat)
```
```console
$ baton status -a
baton nonsense
```
"#;

fn program() -> Command {
    let action = |name| Command::new(name).args([arg!(<id>), arg!(--"dry-run")]);
    Command::new("baton")
        .version("1")
        .args([arg!(-o --output <FORMAT>).global(true), arg!(--endpoint <URL>).global(true), arg!(--quiet)])
        .subcommand(Command::new("status").alias("show"))
        .subcommand(Command::new("watch").args([arg!([id]), arg!(-f --for <DURATION>).alias("during")]))
        .subcommand(Command::new("customer").subcommands(["pause", "resume"].map(action)))
        .subcommand(Command::new("backup").args([arg!([location]), arg!(--full)]).subcommand(action("verify")))
}

fn problems(page: &str) -> Vec<String> {
    let mut found = check_program(&SourceTree::new([("README.md".to_owned(), page.to_owned())].into()), program());
    found.sort();
    found.iter().map(|finding| format!("{}: {}", finding.line, finding.problem)).collect()
}

#[test]
fn commands_are_found_in_prose_tables_and_code_blocks() {
    let expected = [
        "7: `baton customer` has no subcommand `stop`",
        "8: `baton status` has no flag `--quiet`",
        "8: `baton` has no flag `--dry-run`",
        "10: `baton customer pause` has no flag `--wet-run`",
        "10: `baton watch` has no flag `-x`",
        "13: `baton watch` has no flag `--dryrun`",
        "19: `baton status` has no flag `--all`",
        "19: `baton` has no subcommand `stat`",
        "19: `baton` has no subcommand `statuses`",
        "22: `baton status` has no flag `-a`",
    ];
    assert_eq!(problems(PAGE), expected);
    assert_eq!(problems("baton nonsense\n```text\nbaton nonsense\n```"), [""; 0]);
}

#[test]
fn every_way_to_start_the_program_is_checked() {
    for (line, expected) in [
        ("cargo run --release -- stats", "2: `baton` has no subcommand `stats`"),
        ("cargo run -p baton -- stats", "2: `baton` has no subcommand `stats`"),
        ("cargo run -p other -- stats", ""),
        ("$ BATON_LOG=info ./target/release/baton customer list", "2: `baton customer` has no subcommand `list`"),
        ("baton show | sort   # baton anything", ""),
        ("grep baton nonsense.txt", ""),
        ("baton backup s3://shop --full", ""),
        ("baton backup s3://shop --half", "2: `baton backup` has no flag `--half`"),
        ("baton backup verify s3://shop --full", "2: `baton backup verify` has no flag `--full`"),
    ] {
        assert_eq!(problems(&format!("```sh\n{line}\n```")).concat(), expected, "{line}");
    }
}
