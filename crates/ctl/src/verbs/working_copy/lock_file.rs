//! `baton.lock`, which records the edits that the documents beside it have seen.
//!
//! It has one line for each edited document and cluster. If a merge leaves two such lines, the later edit counts.

use std::collections::BTreeMap;
use std::path::Path;

use baton_wire::instant;
use baton_wire::pb::v1 as pb;

use crate::display::format_time;
use crate::verbs::documents::{DocumentSources, read_file};
use crate::{CliError, CliExit};

pub(in crate::verbs) const NAME: &str = "baton.lock";

const HEADER: &str = "\
# The edits that `baton pull` has brought into these documents: document, cluster, version and time.
# Commit this file with them. If git reports a conflict here, keep the lines of both sides.
";

/// Reads the lock file of a directory, if it has one.
pub(super) fn read(directory: &Path) -> Result<Vec<pb::EditMark>, CliError> {
    let path = directory.join(NAME);
    if path.exists() { parse(&read_file(&path)?) } else { Ok(Vec::new()) }
}

/// Reads the lock files of a directory and of its subdirectories.
pub(super) fn read_all(directory: &Path) -> Result<Vec<pb::EditMark>, CliError> {
    let files = DocumentSources { files: vec![directory.to_owned()] }.read_with(&[&format!("/{NAME}")])?;
    Ok(files.iter().map(parse).collect::<Result<Vec<_>, _>>()?.concat())
}

/// Returns the text of a directory's lock file with further marks.
pub(in crate::verbs) fn with_marks(directory: &Path, marks: Vec<pb::EditMark>) -> Result<String, CliError> {
    let mut newest = BTreeMap::new();
    for pb::EditMark { name, cluster, version, publish_time } in read(directory)?.into_iter().chain(marks) {
        let time = publish_time.and_then(|time| instant::from_pb(time).ok());
        let known = newest.entry((name, cluster)).or_insert((version, time));
        *known = (known.0.max(version), known.1.max(time));
    }
    let lines = newest.into_iter().map(|((name, cluster), (version, time))| {
        format!("{name} {cluster} {version} {}\n", format_time(time.map(instant::to_pb)))
    });
    Ok([HEADER.to_owned()].into_iter().chain(lines).collect())
}

fn parse(file: &pb::DocumentFile) -> Result<Vec<pb::EditMark>, CliError> {
    let lines =
        file.text.lines().map(str::trim).zip(1..).filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    let marks = lines.map(|(line, number)| {
        parse_line(line).ok_or_else(|| {
            let problem = format!("{}:{number}: expected a document, a cluster, a version and a time", file.name);
            CliError::new(CliExit::Refused, problem, "remove the line; of a git conflict, remove only the markers")
        })
    });
    marks.collect()
}

fn parse_line(line: &str) -> Option<pb::EditMark> {
    let [time, version, cluster, name] = line.rsplitn(4, ' ').collect::<Vec<_>>()[..] else { return None };
    Some(pb::EditMark {
        name: name.to_owned(),
        cluster: cluster.to_owned(),
        version: version.parse().ok()?,
        publish_time: Some(instant::to_pb(time.parse().ok()?)),
    })
}
