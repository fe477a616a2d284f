//! Compresses the rows of an export's current part, into one file for each dataset.

use std::collections::BTreeMap;
use std::io::Write;

use flate2::write::GzEncoder;

use super::checkpoint::gzip;
use super::destination::DATASETS;

const IN_MEMORY: &str = "writing to memory cannot fail";

pub(super) struct DatasetFiles {
    files: BTreeMap<&'static str, GzEncoder<Vec<u8>>>,
    /// The number of rows in all parts of this run, by dataset.
    pub(super) row_counts: BTreeMap<&'static str, usize>,
}

impl Default for DatasetFiles {
    fn default() -> Self {
        Self { files: BTreeMap::new(), row_counts: DATASETS.map(|dataset| (dataset, 0)).into() }
    }
}

impl DatasetFiles {
    /// Adds lines to their datasets, and ignores those that this release does not know.
    pub(super) fn add_rows(&mut self, rows: impl IntoIterator<Item = (String, String)>) {
        for (name, lines) in rows {
            let Some(dataset) = DATASETS.into_iter().find(|dataset| *dataset == name) else { continue };
            self.files.entry(dataset).or_insert_with(gzip).write_all(lines.as_bytes()).expect(IN_MEMORY);
            *self.row_counts.entry(dataset).or_default() += lines.lines().count();
        }
    }

    /// Returns the finished files, and begins the next part.
    pub(super) fn take(&mut self) -> BTreeMap<&'static str, Vec<u8>> {
        let files = std::mem::take(&mut self.files).into_iter();
        files.map(|(dataset, file)| (dataset, file.finish().expect(IN_MEMORY))).collect()
    }
}
