//! Parts of a backup come from their leaders, and go there.

use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::backup_service_client::BackupServiceClient;
use tonic::Code;

use super::Two;
use crate::tests::scripted_cluster::no_leader;

#[tokio::test]
async fn a_part_is_read_where_it_is_led_up_to_what_fails() {
    let two = Two::start().await;
    let mut client = BackupServiceClient::new(two.first.channel.clone());
    for (shard, rows) in [(Some(0), "Shard(ShardId(0))"), (Some(1), "Shard(ShardId(1))"), (None, "Documents")] {
        let mut pieces = client
            .read_part(pb::ReadPartRequest { shard, survivors: false, ..Default::default() })
            .await
            .unwrap()
            .into_inner();
        let as_of = pieces.message().await.unwrap().unwrap().as_of.unwrap();
        assert_eq!((as_of.epoch, as_of.seq, as_of.definitions_version), (7, 2, 1));
        let piece = pieces.message().await.unwrap().unwrap();
        assert_eq!((piece.as_of, piece.rows), (None, format!("rows of {rows}").into()));
        let error = pieces.message().await.unwrap_err();
        assert_eq!((error.code(), error.message()), (Code::Unavailable, "gone; try again"));
    }
    let error = client
        .read_part(pb::ReadPartRequest { shard: Some(9), survivors: false, ..Default::default() })
        .await
        .unwrap_err();
    assert_eq!((error.code(), error.message()), (Code::InvalidArgument, "shard: is 9: the cluster has shards 0 to 3"));
}

#[tokio::test]
async fn a_part_without_a_leader_is_read_from_a_survivor_if_that_is_asked_for() {
    let two = Two::start_with(|routing| routing.lead(2, no_leader())).await;
    let mut client = BackupServiceClient::new(two.first.channel.clone());
    let error = client
        .read_part(pb::ReadPartRequest { shard: Some(2), survivors: false, ..Default::default() })
        .await
        .unwrap_err();
    assert_eq!(error.code(), Code::Unavailable);
    let request = pb::ReadPartRequest { shard: Some(2), survivors: true, ..Default::default() };
    let first = client.read_part(request).await.unwrap().into_inner().message().await.unwrap().unwrap();
    assert!(first.unconfirmed && first.as_of.is_some(), "{first:?}");
}

#[tokio::test]
async fn a_piece_is_restored_where_its_shard_is_led() {
    let two = Two::start().await;
    let mut client = BackupServiceClient::new(two.first.channel.clone());
    let at = Some(baton_wire::pb::google::Timestamp::default());
    let as_of = Some(pb::AsOf { epoch: 7, seq: 2, definitions_version: 1, at });
    let (backup, by) = ("b1".to_owned(), "ada".to_owned());
    let piece =
        pb::RestorePieceRequest { backup, shard: Some(1), as_of, rows: "rows".into(), by, ..Default::default() };
    client.restore_piece(piece.clone()).await.unwrap();
    let written = two.second.gateway.placed.lock().unwrap().join("\n");
    assert!(
        [r#"backup: "b1""#, "part: Shard(ShardId(1))", "Epoch(7)"].iter().all(|part| written.contains(part)),
        "{written}"
    );
    assert!(two.first.gateway.placed.lock().unwrap().is_empty());
    let origin = Some(pb::PieceOrigin { shard: 0, shard_count: 0 });
    let error = client.restore_piece(pb::RestorePieceRequest { origin, ..piece.clone() }).await.unwrap_err();
    assert_eq!(error.message(), "origin: is invalid: expected shard < shard_count <= 4096");
    let error =
        client.restore_piece(pb::RestorePieceRequest { as_of: None, shard: Some(0), ..piece }).await.unwrap_err();
    assert_eq!((error.code(), error.message()), (Code::InvalidArgument, "as_of: is missing: write that of the part"));
}
