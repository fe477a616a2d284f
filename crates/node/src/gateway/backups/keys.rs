//! Restores API keys and browser keys. The cluster keeps its own keys, and stays open or closed as it is.

use baton_model::text_id::KeyName;
use baton_ports::gateway::{ClusterError, Piece, RestoredPiece};
use baton_shard::entry::RowWrite;
use baton_storage::records::keyring_in;

use super::refused;
use crate::gateway::Gateway;
use crate::system::audit::Call;

impl Gateway {
    pub(super) async fn restore_keys(&self, piece: &Piece, rows: &[RowWrite]) -> Result<RestoredPiece, ClusterError> {
        let mut backup = keyring_in(rows).map_err(|error| refused(format!("the piece is damaged: {error}")))?;
        // A typo must not bring a leaked key back.
        let names: Vec<&str> = backup.keys.keys().map(KeyName::as_str).collect();
        if let Some(unknown) = piece.excluded_keys.iter().find(|name| !names.contains(&name.as_str())) {
            let names = names.join(", ");
            return Err(refused(format!("the backup has no key `{unknown}` to exclude; its keys are: {names}")));
        }
        backup.keys.retain(|name, _| piece.excluded_keys.iter().all(|excluded| excluded != name.as_str()));
        let call = Call::new(format!("restore keys {}", piece.backup), &piece.by);
        let keys = self.system.administer(call, |placing| placing.change_keyring(|here| here.restore(&backup))).await?;
        self.spread_keyring().await;
        Ok(RestoredPiece { keys, ..RestoredPiece::default() })
    }
}
