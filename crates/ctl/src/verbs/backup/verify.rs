//! `baton backup verify`

use baton_backup::archive::Archive;
use baton_model::plural::counted;
use futures::{StreamExt, stream};
use indicatif::HumanBytes;
use serde_json::json;

use super::{bar, is_complete};
use crate::backup::{IdentityOption, ServerOption};
use crate::{Answer, Exit, Failure, Surroundings};
use baton_backup::{Address, ErrorKind, Place, Whole, series};

/// How many files are read at a time.
const FILES_AT_ONCE: usize = 4;

/// Verify the checksums of a backup.
#[derive(Debug, clap::Args)]
pub(crate) struct Verify {
    /// A backup or archive, or a directory or `s3://bucket/path` with several, of which the newest is verified
    #[arg(value_name = "LOCATION")]
    place: Address,
    #[command(flatten)]
    identity: IdentityOption,
    #[command(flatten)]
    server: ServerOption,
}

impl Verify {
    pub(super) async fn run(&self, surroundings: &Surroundings) -> Result<Answer, Failure> {
        let place = Place::open(&self.place, &self.server.with(surroundings)).await?;
        let whole = series::newest(place.clone()).await;
        if whole.as_ref().is_err_and(|error| error.kind == ErrorKind::NotFound)
            && let Some(archive) = Archive::all_in(&place).await?.first()
        {
            return super::archive::verify(archive, &self.identity).await;
        }
        let whole = whole?;
        let supplement = whole.supplement().await?;
        let Whole { place, manifest } = &whole;
        let address = place.address();
        let bytes = HumanBytes(manifest.bytes());
        is_complete(manifest)?;
        let bar = bar(manifest.bytes(), "verifying {bar:30} {bytes}/{total_bytes} {eta}");
        let files = [&whole]
            .into_iter()
            .chain(&supplement)
            .flat_map(|one| one.manifest.files().map(move |file| (&one.place, file)));
        let read =
            stream::iter(files).map(async |(place, file)| Ok(place.verify(&file, &|bytes| bar.inc(bytes)).await?));
        let read: Vec<Result<(), Failure>> = read.buffered(FILES_AT_ONCE).collect().await;
        bar.finish_and_clear();
        let mut damaged = Vec::new();
        for failure in read.into_iter().filter_map(Result::err) {
            // What could not be read may be well.
            if failure.exit != Exit::Refused {
                return Err(failure);
            }
            damaged.push(failure.message);
        }
        let value = json!({"place": address.to_string(), "bytes": manifest.bytes(), "damaged": damaged});
        if damaged.is_empty() {
            let files = counted(manifest.files().count(), "file");
            let mut text = format!("verified {files} ({bytes}) in {address}: no problems found");
            if self.identity.is_given() {
                self.identity.open(place, manifest.sample()).await?;
            } else if !manifest.recipients.is_empty() {
                text += "\nthe backup is encrypted; add --identity FILE to check that you can decrypt it";
            }
            return Ok(Answer::new(value, text));
        }
        Ok(Answer { exit: Exit::Violations, ..Answer::new(value, damaged.join("\n")) })
    }
}
