//! Query and response payloads for key operations (`serf/keymanager.go: keyRequest`,
//! `internal_query.go: nodeKeyResponse`).

use super::{Bytes, MessageType, Text};
use crate::wire::message::record;

/// The request for a key operation (`keyRequest`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRequest<'a> {
    /// The key, which is empty when listing keys.
    pub key: Bytes<'a>,
}

record!(KeyRequest<'a> as MessageType::KeyRequest { b"Key" => key });

/// One member's result for a key operation (`nodeKeyResponse`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyResponse<'a> {
    /// Whether the operation succeeded.
    pub result: bool,
    /// An error or warning.
    pub message: Text<'a>,
    /// All keys in Base64, when listing keys.
    pub keys: Option<Vec<Text<'a>>>,
    /// The primary key in Base64, when listing keys.
    pub primary_key: Text<'a>,
}

record!(KeyResponse<'a> as MessageType::KeyResponse {
    b"Result" => result,
    b"Message" => message,
    b"Keys" => keys,
    b"PrimaryKey" => primary_key,
});
