//! A member of the workspace, as its Cargo.toml describes it.

use toml::Table;

pub struct WorkspaceMember {
    pub name: String,
    /// The member's directory, from the root of the checkout.
    pub directory: String,
    pub manifest: CargoManifest,
}

/// A Cargo.toml with its text, because a finding names a line.
pub struct CargoManifest {
    /// The path from the root of the checkout.
    pub path: String,
    pub text: String,
    pub table: Table,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum DependencySection {
    Normal,
    Build,
    Dev,
}

pub struct CargoDependency<'a> {
    pub name: &'a str,
    pub section: DependencySection,
    pub line: usize,
    /// Takes version and source from the workspace table.
    pub is_inherited: bool,
}

impl CargoManifest {
    /// Returns the line that sets `key` below `[heading]` or a platform-specific form of it, or else 1.
    pub fn line_of(&self, heading: &str, key: &str) -> usize {
        let mut is_inside = false;
        for (index, line) in self.text.lines().enumerate() {
            if let Some(name) = line.trim().strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
                is_inside = name == heading || name.ends_with(&format!(".{heading}"));
                if name.ends_with(&format!("{heading}.{key}")) {
                    return index + 1;
                }
            }
            let rest = line.trim_start().strip_prefix(key);
            if is_inside && rest.is_some_and(|rest| rest.starts_with([' ', '.', '='])) {
                return index + 1;
            }
        }
        1
    }

    /// Dependencies of all three sections, also those of one platform only.
    pub fn dependencies(&self) -> Vec<CargoDependency<'_>> {
        let platforms = self.table.get("target").and_then(toml::Value::as_table);
        let platform_tables = platforms.into_iter().flat_map(Table::values).filter_map(toml::Value::as_table);
        let mut dependencies = Vec::new();
        for table in std::iter::once(&self.table).chain(platform_tables) {
            dependencies.extend(self.section(table, "dependencies", DependencySection::Normal));
            dependencies.extend(self.section(table, "build-dependencies", DependencySection::Build));
            dependencies.extend(self.section(table, "dev-dependencies", DependencySection::Dev));
        }
        dependencies
    }

    fn section<'a>(&'a self, table: &'a Table, heading: &str, section: DependencySection) -> Vec<CargoDependency<'a>> {
        let Some(entries) = table.get(heading).and_then(toml::Value::as_table) else { return Vec::new() };
        let one = |(name, entry): (&'a String, &'a toml::Value)| CargoDependency {
            name,
            section,
            line: self.line_of(heading, name),
            is_inherited: entry.get("workspace").and_then(toml::Value::as_bool) == Some(true),
        };
        entries.iter().map(one).collect()
    }
}

impl WorkspaceMember {
    /// `None` for a manifest without a package, which is not a member.
    pub fn new(manifest: CargoManifest) -> Option<Self> {
        let name = manifest.table.get("package")?.get("name")?.as_str()?.to_owned();
        let directory = manifest.path.rsplit_once('/')?.0.to_owned();
        Some(Self { name, directory, manifest })
    }
}
