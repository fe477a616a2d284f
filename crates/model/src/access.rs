//! Access control. API keys have roles, each gRPC method and HTTP route requires a role, and [`Keyring::admit`] checks
//! a call.
//!
//! A cluster is *open* or *secured*. An open cluster also accepts calls without a key and without TLS. A key is checked
//! in the same way in both, so securing a cluster does not change what an existing key may do.

mod admission;
mod browser;
mod join_token;
mod keyring;
mod method;
mod role;

pub use admission::{AccessError, AccessRequest, CallerTransport, Principal, SsoUser};
pub use browser::{BrowserKeySettings, ParseOriginError, SigningSecret, WebOrigin};
pub use join_token::{CompleteJoinToken, DamagedJoinTokenError};
pub use keyring::{ApiKey, KEY_PREFIX, KeyHash, Keyring, KeyringError};
pub use method::{AccessRequirement, MethodAccess};
pub use role::{ParseRoleError, Role};
