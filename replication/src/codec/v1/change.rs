//! Wire format of membership changes and their outcomes. Frozen: add new variants at the end.

use election::{EntryId, NodeId, StoreId};
use serde::{Deserialize, Serialize};

use super::IdV1;
use crate::{
    Change, ProposeError,
    config::{MemberV1, SettingV1},
};

#[derive(Deserialize, Serialize)]
pub(in super::super) enum ProposeErrorV1 {
    NoLeader,
    Busy,
    NoSpace,
    Draining,
    TooLarge,
    NoSuccessor,
    ConfigPending,
    AlreadyMember,
    NotMember,
    LastVoter,
    Full,
    WouldSplit,
    NoQuorum,
    Unsupported,
}

#[derive(Deserialize, Serialize)]
pub(in super::super) enum ChangeV1 {
    Add(MemberV1),
    Remove(u64),
    Replace(u64, Option<[u8; 16]>),
    Transfer(Option<u64>),
    Set(SettingV1),
}

#[derive(Deserialize, Serialize)]
pub(in super::super) enum ForwardedV1 {
    At(IdV1),
    Refused(ProposeErrorV1),
}

impl From<&Change> for ChangeV1 {
    fn from(change: &Change) -> Self {
        match change {
            Change::Add(member) => Self::Add(member.into()),
            Change::Remove(node) => Self::Remove(node.0),
            Change::Replace(node, lost) => {
                Self::Replace(node.0, lost.map(|store| store.0.to_be_bytes()))
            }
            Change::Transfer(to) => Self::Transfer(to.map(|node| node.0)),
            Change::Set(setting) => Self::Set((*setting).into()),
        }
    }
}

impl From<ChangeV1> for Change {
    fn from(change: ChangeV1) -> Self {
        match change {
            ChangeV1::Add(member) => Self::Add(member.into()),
            ChangeV1::Remove(node) => Self::Remove(NodeId(node)),
            ChangeV1::Replace(node, lost) => {
                let lost = lost.map(|store| StoreId(u128::from_be_bytes(store)));
                Self::Replace(NodeId(node), lost)
            }
            ChangeV1::Transfer(to) => Self::Transfer(to.map(NodeId)),
            ChangeV1::Set(setting) => Self::Set(setting.into()),
        }
    }
}

impl From<Result<EntryId, ProposeError>> for ForwardedV1 {
    fn from(outcome: Result<EntryId, ProposeError>) -> Self {
        match outcome {
            Ok(id) => Self::At(id.into()),
            Err(error) => Self::Refused(error.into()),
        }
    }
}

impl From<ForwardedV1> for Result<EntryId, ProposeError> {
    fn from(outcome: ForwardedV1) -> Self {
        match outcome {
            ForwardedV1::At(id) => Ok(id.into()),
            ForwardedV1::Refused(error) => Err(error.into()),
        }
    }
}

impl From<ProposeError> for ProposeErrorV1 {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::NoLeader => Self::NoLeader,
            ProposeError::Busy => Self::Busy,
            ProposeError::NoSpace => Self::NoSpace,
            // The core sends only the first of these. To a peer, they all mean that this node takes no proposals.
            ProposeError::Draining | ProposeError::Stopped | ProposeError::Outvoted => {
                Self::Draining
            }
            ProposeError::TooLarge => Self::TooLarge,
            ProposeError::NoSuccessor => Self::NoSuccessor,
            ProposeError::ConfigPending => Self::ConfigPending,
            ProposeError::AlreadyMember => Self::AlreadyMember,
            ProposeError::NotMember => Self::NotMember,
            ProposeError::LastVoter => Self::LastVoter,
            ProposeError::Full => Self::Full,
            ProposeError::WouldSplit => Self::WouldSplit,
            ProposeError::NoQuorum => Self::NoQuorum,
            ProposeError::Unsupported => Self::Unsupported,
        }
    }
}

impl From<ProposeErrorV1> for ProposeError {
    fn from(error: ProposeErrorV1) -> Self {
        match error {
            ProposeErrorV1::NoLeader => Self::NoLeader,
            ProposeErrorV1::Busy => Self::Busy,
            ProposeErrorV1::NoSpace => Self::NoSpace,
            ProposeErrorV1::Draining => Self::Draining,
            ProposeErrorV1::TooLarge => Self::TooLarge,
            ProposeErrorV1::NoSuccessor => Self::NoSuccessor,
            ProposeErrorV1::ConfigPending => Self::ConfigPending,
            ProposeErrorV1::AlreadyMember => Self::AlreadyMember,
            ProposeErrorV1::NotMember => Self::NotMember,
            ProposeErrorV1::LastVoter => Self::LastVoter,
            ProposeErrorV1::Full => Self::Full,
            ProposeErrorV1::WouldSplit => Self::WouldSplit,
            ProposeErrorV1::NoQuorum => Self::NoQuorum,
            ProposeErrorV1::Unsupported => Self::Unsupported,
        }
    }
}
