//! The token with which a node joins a cluster that has its own certificate authority (CA).

use std::fmt;

use crate::ids::ClusterId;

const PREFIX: &str = "baton-join:";
const PEM_BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const PEM_END: &str = "-----END CERTIFICATE-----";

/// Everything that a node needs to join, as the text `baton-join:CLUSTER:SECRET:CA:SEED,SEED`. The token of any other
/// cluster is only the secret.
pub struct CompleteJoinToken {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// Proves to the cluster that the node may join.
    pub secret: String,
    /// The CA's certificate as PEM. The node sends the secret only to a seed that this CA vouches for.
    pub ca: String,
    /// The peer addresses of nodes to join through.
    pub seeds: Vec<String>,
}

/// A text begins like a [`CompleteJoinToken`], but is not one. The message is worded to follow the name of the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("is incomplete or damaged: copy all of the token that `baton cluster token` prints")]
pub struct DamagedJoinTokenError;

impl CompleteJoinToken {
    /// Returns `None` for a token that is only a secret.
    pub fn parse(token: &str) -> Result<Option<Self>, DamagedJoinTokenError> {
        let Some(rest) = token.trim().strip_prefix(PREFIX) else { return Ok(None) };
        let [cluster, secret, ca, seeds] = rest.splitn(4, ':').collect::<Vec<_>>()[..] else {
            return Err(DamagedJoinTokenError);
        };
        Ok(Some(Self {
            cluster: cluster.parse().map_err(|_| DamagedJoinTokenError)?,
            secret: secret.to_owned(),
            ca: format!("{PEM_BEGIN}\n{ca}\n{PEM_END}\n"),
            seeds: seeds.split(',').map(str::to_owned).collect(),
        }))
    }
}

impl fmt::Display for CompleteJoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster, secret, ca, seeds } = self;
        let ca: String = ca.lines().filter(|line| ![PEM_BEGIN, PEM_END].contains(line)).collect();
        write!(f, "{PREFIX}{cluster}:{secret}:{ca}:{}", seeds.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_read_back_unless_it_was_cut_short() {
        let text = format!("baton-join:{}:s3cret:TUlJ+/==:[::1]:7401,node-2:7401", ClusterId(7));
        let token = CompleteJoinToken::parse(&format!("{text}\r\n")).unwrap().unwrap();
        assert_eq!(token.seeds, ["[::1]:7401", "node-2:7401"]);
        assert_eq!(token.to_string(), text);
        assert!(CompleteJoinToken::parse(&text[..55]).is_err());
        assert!(CompleteJoinToken::parse("s3cret").unwrap().is_none());
    }
}
