//! Tests that need additional software or privileges. A case that cannot run is skipped with its reason, or fails if
//! `CI` is set. The cases in `public_data` are listed as ignored unless that data is present.

mod brokers;
mod chart;
mod clients;
mod cluster_disks_full;
mod console;
mod disk_full;
mod duckdb;
mod embeddings;
mod go_and_java;
mod leader_disk_low;
mod libraries;
mod mail_server;
mod nginx;
mod observability;
mod packages;
mod page_cache;
mod public_data;
mod recipient_pages;
mod released_arms;
mod released_binary;
mod released_export;
mod released_histories;
mod released_imports;
mod released_in_format_9;
mod released_nodes;
mod released_permissions;
mod s3_server;
mod segment_libraries;
mod service_unit;
mod shell;
mod skipping;
mod small_disk;
mod traces;

/// The node of the api tests.
#[expect(dead_code, reason = "the api tests use the rest")]
#[path = "../api/harness"]
mod harness {
    mod documents;
    mod ingest;
    mod node;
    mod timeline;

    pub(crate) use baton_local_cluster::get;

    pub(crate) use documents::apply;
    pub(crate) use ingest::{accepted, ingest};
    pub(crate) use node::{FILE_SINK, NodeProcess};
    pub(crate) use tests::events::{identify, track};
    pub(crate) use tests::waiting::eventually;
    pub(crate) use timeline::read_timeline;
}

use std::future::Future;
use std::io::Write;
use std::pin::Pin;
use std::process::ExitCode;

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use tests::broker::TestBrokerKind;

/// Why a case cannot run on this machine.
struct Skipped(String);

type CaseFuture = Pin<Box<dyn Future<Output = Result<String, Skipped>>>>;

/// A test's name and function, which returns a summary line. It fails by panicking.
type Case = (&'static str, fn() -> CaseFuture);

/// The cases that need no data set. `.config/nextest.toml` and the sample of `cargo xtask` know them by their prefixes.
const CASES: &[Case] = &[
    ("a_full_disk_is_refused_in_time_and_loses_nothing", || Box::pin(disk_full::a_full_disk_is_refused_in_time())),
    ("leader_low_on_space_transfers_leadership", || {
        Box::pin(leader_disk_low::leader_low_on_space_transfers_leadership())
    }),
    ("cluster_recovers_from_full_disks", || Box::pin(cluster_disks_full::cluster_recovers_from_full_disks())),
    ("each_email_arrives_once_or_fails_with_a_reason", || {
        Box::pin(mail_server::each_email_arrives_once_or_fails_with_a_reason())
    }),
    ("late_bounces_and_replies_are_read_from_a_mailbox", || Box::pin(mail_server::mailbox::it_is_read())),
    ("dovecot_accepts_the_oauth_login_after_a_token_expires", || Box::pin(mail_server::oauth::it_is_accepted())),
    ("page_cache_is_dropped_after_a_disk_failure", || {
        Box::pin(page_cache::page_cache_is_dropped_after_a_disk_failure())
    }),
    ("a_backup_in_a_bucket_comes_back_whole", || Box::pin(s3_server::a_backup_in_a_bucket_comes_back_whole())),
    ("a_cluster_lost_in_a_campaign_is_restored_from_its_archive", || Box::pin(s3_server::disaster::run())),
    ("an_export_to_a_bucket_has_each_event_once", || Box::pin(s3_server::an_export_has_each_event_once())),
    ("last_release::histories_of_the_release_replay_as_decided", || Box::pin(released_histories::they_replay())),
    ("last_release::an_export_of_the_release_continues", || Box::pin(released_export::it_continues())),
    ("embeddings_label_texts_and_fall_back", || Box::pin(embeddings::they_label_texts_and_fall_back())),
    ("browser::an_agent_answers_an_angry_customer", || Box::pin(console::an_agent_answers())),
    ("duckdb_finds_the_statistics_in_an_export", || Box::pin(duckdb::its_counts_equal_the_statistics())),
    ("prometheus_takes_metrics_rules_and_dashboard", || {
        Box::pin(observability::prometheus_takes_metrics_rules_and_dashboard())
    }),
    ("a_service_in_node_js_sends_events_as_the_page_says", || Box::pin(clients::node_js())),
    ("a_service_in_python_sends_events_as_the_page_says", || Box::pin(clients::python())),
    ("a_service_in_go_sends_events_as_the_page_says", || Box::pin(go_and_java::go())),
    ("a_service_in_java_sends_events_as_the_page_says", || Box::pin(go_and_java::java())),
    ("a_program_resizes_a_cluster_through_grpc", || Box::pin(clients::python_resizes_a_cluster())),
    ("browser::the_libraries_of_segment_outlive_a_leader", || Box::pin(segment_libraries::each_event_is_there_once())),
    ("browser::recipients_use_their_pages_on_a_phone", || Box::pin(recipient_pages::each_page_is_used())),
    ("browser::people_use_the_console_for_their_work", || Box::pin(console::work_gets_done())),
    ("browser::a_broadcast_is_corrected_in_the_console", || Box::pin(console::a_broadcast_is_corrected())),
    ("browser::a_company_starts_in_the_console", || Box::pin(console::a_company_starts())),
    ("browser::each_identity_provider_signs_users_in", || Box::pin(console::each_provider_signs_users_in())),
    ("browser::people_use_the_console_in_a_browser", || Box::pin(console::each_page_is_used())),
    ("a_kafka_topic_outlives_its_readers", || {
        Box::pin(brokers::crashes::each_record_counts_once(TestBrokerKind::Kafka))
    }),
    ("a_nats_stream_outlives_its_readers", || {
        Box::pin(brokers::crashes::each_record_counts_once(TestBrokerKind::Nats))
    }),
    ("lost_kafka_records_are_reported", || {
        Box::pin(brokers::offsets::lost_records_are_reported(TestBrokerKind::Kafka))
    }),
    ("lost_nats_records_are_reported", || Box::pin(brokers::offsets::lost_records_are_reported(TestBrokerKind::Nats))),
    ("a_kafka_source_resumes_after_a_restore", || Box::pin(brokers::offsets::reading_resumes_after_a_restore())),
    ("a_nats_work_queue_keeps_what_is_not_durable", || Box::pin(brokers::nats::a_work_queue_is_emptied())),
    ("a_nats_work_queue_is_read_after_a_restore", || Box::pin(brokers::nats::work_queue_resumes_after_a_restore())),
    ("a_rehearsal_reads_no_nats_stream", || {
        Box::pin(brokers::nats::an_archive_has_offsets_that_a_rehearsal_leaves_alone())
    }),
    ("an_old_nats_consumer_is_deleted_later", || Box::pin(brokers::nats::an_old_consumer_is_deleted_later())),
    ("an_old_nats_consumer_outlasts_the_catch_up", || Box::pin(brokers::nats::an_old_consumer_outlasts_the_catch_up())),
    ("nats_limits_are_followed", || Box::pin(brokers::nats::a_limit_on_pending_messages_is_followed())),
    ("a_recreated_kafka_topic_is_noticed", || {
        Box::pin(brokers::offsets::a_recreated_topic_is_read_from_its_beginning(TestBrokerKind::Kafka))
    }),
    ("a_recreated_nats_stream_is_noticed", || {
        Box::pin(brokers::offsets::a_recreated_topic_is_read_from_its_beginning(TestBrokerKind::Nats))
    }),
    ("a_nats_header_in_latin1_blocks_nothing", || Box::pin(brokers::nats::a_header_that_is_not_utf8_blocks_nothing())),
    ("a_wrong_nats_login_is_reported", || Box::pin(brokers::nats::wrong_login_is_reported())),
    ("last_release::rolling_upgrade_from_the_release", || Box::pin(released_nodes::rolling_upgrade_from_the_release())),
    ("last_release::a_secured_cluster_upgrades", || Box::pin(released_nodes::rolling_upgrade_of_a_secured_cluster())),
    ("last_release::stored_opt_outs_protect_addresses", || Box::pin(released_permissions::they_protect_recipients())),
    ("last_release::an_import_of_the_release_is_recognised", || {
        Box::pin(released_imports::their_events_are_duplicates())
    }),
    ("last_release::only_proven_claims_are_merged", || Box::pin(released_permissions::merging_begins())),
    ("last_release::a_release_assigns_the_same_arms", || Box::pin(released_arms::they_are_the_same())),
    ("last_release::a_node_refuses_to_run_beside_nodes_of_format_9", || {
        Box::pin(released_in_format_9::one_upgraded_node_refuses())
    }),
    ("last_release::a_stopped_cluster_of_format_9_waits_for_its_last_node", || {
        Box::pin(released_in_format_9::all_nodes_are_upgraded_together())
    }),
    ("the_chart_is_valid", || Box::pin(chart::it_is_valid())),
    ("the_chart_runs_a_secured_cluster", || Box::pin(chart::it_runs_a_secured_cluster())),
    ("the_chart_scales_out_and_in", || Box::pin(chart::scaling::it_scales_out_and_in())),
    ("the_chart_runs_in_the_image", || Box::pin(chart::it_runs_in_the_image())),
    ("nginx_passes_batches_and_logins", || Box::pin(nginx::it_passes_batches_and_logins())),
    ("the_packages_run_the_demo", || Box::pin(packages::they_run_the_demo())),
    ("a_trace_leads_from_the_call_to_the_provider", || Box::pin(traces::from_the_call_to_the_provider())),
    ("a_skipped_test_fails_in_ci", || Box::pin(skipping::it_fails_in_ci())),
    ("systemd_accepts_the_unit_of_a_node", || Box::pin(async { service_unit::systemd_accepts_it() })),
];

const PUBLIC_DATA_CASES: &[Case] = &[
    ("bounces_give_the_dead_addresses_of_its_file", || Box::pin(async { public_data::bounces() })),
    ("cdnow_gives_the_second_purchases_of_its_file", || Box::pin(public_data::cdnow())),
    ("hillstrom_gives_the_rates_of_its_file", || Box::pin(public_data::hillstrom())),
    ("online_retail_gives_a_caused_value_despite_the_large_orders_of_its_file", || {
        Box::pin(public_data::online_retail())
    }),
    ("complete_journey_gives_the_conflicts_of_its_file", || Box::pin(public_data::complete_journey())),
];

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    // Only nextest knows which cases can share the machine, and it starts a process for each.
    arguments.test_threads = Some(1);
    let trial = |&(name, case): &Case| Trial::ignorable_test(name, move || run(case));
    let mut trials: Vec<_> = CASES.iter().map(trial).collect();
    let lacks_data = public_data::directory().is_none();
    trials.extend(PUBLIC_DATA_CASES.iter().map(|case| trial(case).with_ignored_flag(lacks_data)));
    libtest_mimic::run(&arguments, trials).exit_code()
}

fn run(case: fn() -> CaseFuture) -> Result<Completion, Failed> {
    match tokio::runtime::Runtime::new()?.block_on(case()) {
        Ok(summary) => {
            writeln!(std::io::stdout(), "{summary}")?;
            Ok(Completion::Completed)
        }
        Err(Skipped(reason)) if std::env::var_os("CI").is_some_and(|value| !value.is_empty()) => {
            Err(format!("a test may not be skipped when CI is set: {reason}").into())
        }
        Err(Skipped(reason)) => Ok(Completion::ignored_with(reason)),
    }
}
