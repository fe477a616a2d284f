//! `baton export`
//!
//! A *pass* visits all customers, several shards at a time and each in order of id. It continues each history from the
//! position at which the previous pass left it, and is written in *parts*. Memory holds one part, and older positions
//! of the shards that are being read. The cluster reads only the customers whom the [change feed](changed) names. If it
//! names none, a large export needs no pass.

mod changed;
mod checkpoint;
mod dataset_files;
mod destination;
mod previous_positions;

use std::collections::BTreeMap;

use baton_backup::{S3Config, StoreAddress, StoreDirectory};
use baton_client::Node;
use baton_model::plural::counted;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use futures::TryFutureExt;
use futures::future::{join, try_join_all};
use indicatif::ProgressBar;
use serde_json::json;

use self::changed::ChangedCustomers;
use self::checkpoint::{CustomerPosition, ExportCheckpoint};
use self::dataset_files::DatasetFiles;
use self::destination::{DATASETS, ExportDestination};
use self::previous_positions::PreviousPositions;
use super::backup::bar;
use crate::backup::S3Args;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, ProcessEnv};

/// What a position counts towards the size of a part, beside its id. Parts therefore also end among idle customers.
const POSITION_BYTES: usize = 200;

/// Export events, decisions, messages, profiles and permissions.
#[derive(Debug, clap::Args)]
pub struct ExportArgs {
    /// Directory or `s3://bucket/path` to write to; use the same one for every run
    #[arg(value_name = "LOCATION")]
    to: StoreAddress,
    /// Uncompressed size in MiB after which files are written and progress is saved
    #[arg(long, value_name = "MIB", default_value = "64", value_parser = clap::value_parser!(u16).range(1..=1024))]
    part_mib: u16,
    /// Location that was used before a restore; its customers who have since been erased are listed in `changes`
    ///
    /// Later runs remember it.
    #[arg(long, value_name = "LOCATION")]
    previous: Option<StoreAddress>,
    /// Location from --previous to forget, once your tables no longer have its rows; may be repeated
    #[arg(long, value_name = "LOCATION")]
    forget_previous: Vec<StoreAddress>,
    #[command(flatten)]
    server: S3Args,
}

impl ExportArgs {
    pub(super) async fn run(
        self,
        connection: &ClusterConnection,
        process_env: &ProcessEnv,
    ) -> Result<CommandOutput, CliError> {
        let destination = ExportDestination::new(
            StoreDirectory::open_or_create(&self.to, &self.server.to_config(process_env)).await?,
        );
        let mut checkpoint = destination.resume().await?;
        let header =
            read_histories(connection, pb::ReadHistoriesRequest { only_known: true, ..Default::default() }).await?;
        destination.check_origin(&mut checkpoint, 0, &header.origin)?;
        let (feed, changed) = changed::read(connection, checkpoint.feed.as_ref(), header.shard_count).await?;
        if checkpoint.feed.as_ref().is_some_and(|before| before.incarnation != feed.incarnation) {
            return Err(destination.other_cluster());
        }
        let mut files = DatasetFiles::default();
        let run = ExportRun {
            connection,
            destination: &destination,
            part_bytes: usize::from(self.part_mib) << 20,
            bar: bar(header.shard_count.into(), "{bar:30} {pos}/{len} shards {elapsed}"),
            header,
        };
        // The first shards of an interrupted pass were read before this run began, so another pass follows.
        run.finish_pass(&mut checkpoint, &mut files, None).await?;
        let server = self.server.to_config(process_env);
        self.remember_previous(&mut checkpoint, &server).await?;
        for location in checkpoint.previous_locations.clone() {
            match open_previous(&location, &server).await {
                Ok((previous, newest)) => run.add_erasures(&mut checkpoint, &mut files, &previous, &newest).await?,
                Err(failure) => drop(checkpoint.gaps.unread_locations.insert(location, failure.message)),
            }
        }
        checkpoint.feed = Some(feed);
        if checkpoint.is_large() && changed.as_ref().is_some_and(ChangedCustomers::is_empty) {
            checkpoint.confirm_pass(&run.header);
        } else {
            checkpoint.begin_pass();
            run.finish_pass(&mut checkpoint, &mut files, changed.as_ref()).await?;
        }
        if checkpoint.is_large() {
            checkpoint.begin_part();
            destination.commit(&mut checkpoint, files.take()).await?;
        }
        run.bar.finish_and_clear();
        Ok(self.build_output(&files.row_counts, &checkpoint))
    }

    /// Adds `--previous` to the locations from before a restore, with those that it remembers itself.
    async fn remember_previous(&self, checkpoint: &mut ExportCheckpoint, server: &S3Config) -> Result<(), CliError> {
        checkpoint.gaps.unread_locations.clear();
        if let Some(address) = &self.previous {
            let location = address.clone().absolute().to_string();
            let (_, newest) = open_previous(&location, server).await?;
            if checkpoint.previous_locations.insert(location) {
                checkpoint.previous_locations.extend(newest.previous_locations);
            }
        }
        for address in &self.forget_previous {
            checkpoint.previous_locations.remove(&address.clone().absolute().to_string());
        }
        Ok(())
    }

    fn build_output(
        &self,
        rows: &BTreeMap<&str, usize>,
        ExportCheckpoint { gaps, .. }: &ExportCheckpoint,
    ) -> CommandOutput {
        let counts = DATASETS.map(|dataset| counted(rows[dataset], &dataset.trim_end_matches('s').replace('_', " ")));
        let mut lines = vec![format!("{} written to {}", counts.join(", "), self.to)];
        if gaps.before_first_run > 0 {
            let count = counted(gaps.before_first_run, "row");
            lines.push(format!("note: retention had removed {count} before the first export"));
        }
        if gaps.missed > 0 {
            lines.push(format!(
                "warning: the export lacks {} that retention has removed: see the gaps in `changes`, and export \
                 more often",
                counted(gaps.missed, "row")
            ));
        }
        if gaps.may_lack_customers {
            let warning = "warning: the export may lack customers who were erased for inactivity since the previous \
                run: export more often than `visitor_days` and `silent_days`";
            lines.push(warning.to_owned());
        }
        for file in &gaps.lost_files {
            lines.push(format!(
                "warning: {file} of an interrupted run is missing or damaged: unless you have loaded it, export to \
                 a new location"
            ));
        }
        for (location, reason) in &gaps.unread_locations {
            lines.push(format!(
                "warning: `changes` may lack erasures of the customers in an earlier export: {reason}. Bring it \
                 back, or add `--forget-previous {location}` if your tables no longer have its rows"
            ));
        }
        let lacks_files = !gaps.lost_files.is_empty() || !gaps.unread_locations.is_empty();
        let exit = if gaps.missed > 0 || lacks_files || gaps.may_lack_customers {
            CliExit::Incomplete
        } else {
            CliExit::Success
        };
        let value = json!({"place": self.to.to_string(), "rows": rows, "gaps": gaps});
        CommandOutput { exit, ..CommandOutput::new(value, lines.join("\n")) }
    }
}

/// The state of one run of the command.
struct ExportRun<'a> {
    connection: &'a ClusterConnection,
    destination: &'a ExportDestination,
    part_bytes: usize,
    bar: ProgressBar,
    /// The first response, for what it says about the cluster.
    header: pb::ReadHistoriesResponse,
}

impl ExportRun<'_> {
    async fn finish_pass(
        &self,
        checkpoint: &mut ExportCheckpoint,
        files: &mut DatasetFiles,
        changed: Option<&ChangedCustomers>,
    ) -> Result<(), CliError> {
        let mut known = PreviousPositions::new(self.destination, checkpoint.previous_pass.clone());
        checkpoint.open_next_shards(self.header.shard_count);
        while checkpoint.is_in_pass() {
            checkpoint.begin_part();
            let mut bytes = 0;
            let mut fetched = Vec::new();
            while checkpoint.is_in_pass() && bytes < self.part_bytes {
                let mut requests = Vec::new();
                for (&shard, start) in &checkpoint.open_shards {
                    let start = start.as_ref().map(CustomerPosition::to_pb);
                    let known = known.after(shard, start.as_ref().map_or("", |start| &start.customer_id)).await?;
                    let request =
                        pb::ReadHistoriesRequest { shard, start, known, with_state: true, ..Default::default() };
                    requests.push(self.page(request, changed).map_ok(move |page| (shard, page)));
                }
                // The cluster reads the next pages while the previous ones are compressed.
                let compress = async { files.add_rows(fetched.drain(..)) };
                for (shard, mut page) in join(try_join_all(requests), compress).await.0? {
                    if !page.origin.is_empty() {
                        self.destination.check_origin(checkpoint, shard, &page.origin)?;
                    }
                    bytes += page.rows.values().map(String::len).sum::<usize>();
                    bytes += page.positions.iter().map(|it| POSITION_BYTES + it.customer_id.len()).sum::<usize>();
                    fetched.extend(std::mem::take(&mut page.rows));
                    checkpoint.advance(shard, page);
                }
                checkpoint.open_next_shards(self.header.shard_count);
                self.bar.set_position(
                    checkpoint.open_shards.keys().next().map_or(self.header.shard_count, |it| *it).into(),
                );
            }
            files.add_rows(fetched);
            self.destination.commit(checkpoint, files.take()).await?;
        }
        Ok(())
    }

    /// Fetches a page of histories. With `changed`, the cluster reads only those customers, and a page for which it is
    /// not asked has no origin.
    async fn page(
        &self,
        mut request: pb::ReadHistoriesRequest,
        changed: Option<&ChangedCustomers>,
    ) -> Result<pb::ReadHistoriesResponse, CliError> {
        let (mut unchanged, next) = changed.map_or_default(|changed| changed.narrow(&mut request));
        let mut page = pb::ReadHistoriesResponse { origin: String::new(), ..self.header.clone() };
        if !request.only_known || !request.known.is_empty() {
            page = read_histories(self.connection, request).await?;
        }
        page.next = page.next.or(next);
        unchanged.retain(|position| {
            position.input > 0 && page.next.as_ref().is_none_or(|next| position.customer_id < next.customer_id)
        });
        page.positions.extend(unchanged);
        page.positions.sort_by(|one, other| one.customer_id.cmp(&other.customer_id));
        Ok(page)
    }

    /// Writes a part that lists the erased customers of an export from before a restore, which may have had other
    /// shards.
    async fn add_erasures(
        &self,
        checkpoint: &mut ExportCheckpoint,
        files: &mut DatasetFiles,
        previous: &ExportDestination,
        newest: &ExportCheckpoint,
    ) -> Result<(), CliError> {
        for part in (newest.previous_pass.start..newest.current_pass.end).filter(|part| newest.needs(*part)) {
            let mut by_shard = BTreeMap::<_, BTreeMap<_, _>>::new();
            let unfinished = newest.open_shards.values().flatten();
            for position in
                previous.checkpoint(part).await?.positions.iter().chain(unfinished).map(CustomerPosition::to_pb)
            {
                let shard = changed::slot_of(&position.customer_id)
                    .map_or(0, |slot| slot.initial_shard(self.header.shard_count).0);
                by_shard.entry(shard).or_default().insert(position.customer_id.clone(), position);
            }
            for (shard, mut rest) in by_shard {
                while !rest.is_empty() {
                    let known: Vec<_> = rest.values().take(PAGE_SIZE_MAX).cloned().collect();
                    let last = known.last().cloned();
                    let page = read_histories(
                        self.connection,
                        pb::ReadHistoriesRequest { shard, known, only_erasures: true, ..Default::default() },
                    )
                    .await?;
                    files.add_rows(page.rows);
                    rest = rest.split_off(&page.next.or(last).unwrap_or_default().customer_id);
                    rest.pop_first();
                }
            }
        }
        checkpoint.begin_part();
        self.destination.commit(checkpoint, files.take()).await
    }
}

/// Opens an export from before a restore, and reads its newest checkpoint.
async fn open_previous(location: &str, server: &S3Config) -> Result<(ExportDestination, ExportCheckpoint), CliError> {
    let address = location.parse().map_err(|error| CliError::usage(format!("{error}"), "add --forget-previous"))?;
    let previous = ExportDestination::new(StoreDirectory::open(&address, server).await?);
    let newest = previous.newest().await?;
    Ok((previous, newest))
}

async fn read_histories(
    connection: &ClusterConnection,
    mut request: pb::ReadHistoriesRequest,
) -> Result<pb::ReadHistoriesResponse, CliError> {
    // The address tags would count towards the limit on the entries of a request.
    for position in &mut request.known {
        position.address_tags.clear();
    }
    Ok(connection
        .client()
        .ask(request, async |node: Node, request| node.customers().read_histories(request).await)
        .await?)
}
