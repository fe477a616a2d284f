//! The options of Rust's test harness that choose tests, for the test programs that have their own `main`.

/// Which tests a command line selects.
#[derive(Debug, Default)]
pub struct TestSelection {
    filters: Vec<String>,
    skipped: Vec<String>,
    flags: Vec<String>,
}

impl TestSelection {
    /// Parses the arguments that follow the program's name.
    pub fn parse(mut arguments: impl Iterator<Item = String>) -> Self {
        let mut selection = Self::default();
        while let Some(argument) = arguments.next() {
            match argument.as_str() {
                "--skip" => selection.skipped.extend(arguments.next()),
                flag if flag.starts_with('-') => selection.flags.push(argument),
                _ => selection.filters.push(argument),
            }
        }
        selection
    }

    /// Whether the command line has this flag.
    pub fn has(&self, flag: &str) -> bool {
        self.flags.iter().any(|given| given == flag)
    }

    /// Whether the test with this name should run.
    pub fn includes(&self, name: &str) -> bool {
        let matches = |filter: &String| if self.has("--exact") { name == filter } else { name.contains(filter) };
        (self.filters.is_empty() || self.filters.iter().any(matches)) && !self.skipped.iter().any(matches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_are_selected_as_by_the_standard_harness() {
        for (line, expected) in [
            ("--test-threads=6", true),
            ("--skip sweep", true),
            ("--skip caps", false),
            ("other caps", true),
            ("other", false),
            ("--exact caps", false),
            ("--exact daily_caps", true),
        ] {
            let selection = TestSelection::parse(line.split(' ').map(str::to_owned));
            assert_eq!(selection.includes("daily_caps"), expected, "{line}");
        }
    }
}
