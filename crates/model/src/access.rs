//! Who may do what: keys have roles, each method and route needs one, and one function decides.
//!
//! A cluster is *open* or *closed*. An open one also serves callers without a key, and in plain text. A key is judged alike in both, so
//! that closing surprises nobody who has one.

mod admission;
mod browser;
mod keyring;
mod method;
mod role;

pub use admission::{Attempt, Person, Principal, Refusal, Transport};
pub use browser::{Browser, NoOrigin, SigningSecret, WebOrigin};
pub use keyring::{KEY_PREFIX, Key, KeyError, KeyHash, Keyring};
pub use method::{Method, Need};
pub use role::{Role, UnknownRole};
