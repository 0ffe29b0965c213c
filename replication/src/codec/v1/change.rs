//! Wire format of membership changes and their outcomes. Frozen: add new variants at the end.

use election::{EntryId, NodeId, StoreId};
use serde::{Deserialize, Serialize};

use super::IdV1;
use crate::{
    Change, ProposeError,
    config::{MemberV1, SettingV1},
};

#[derive(Deserialize, Serialize)]
pub(in super::super) enum RefusalV1 {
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
    NotUnderstood,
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
    Refused(RefusalV1),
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
            Err(refusal) => Self::Refused(refusal.into()),
        }
    }
}

impl From<ForwardedV1> for Result<EntryId, ProposeError> {
    fn from(outcome: ForwardedV1) -> Self {
        match outcome {
            ForwardedV1::At(id) => Ok(id.into()),
            ForwardedV1::Refused(refusal) => Err(refusal.into()),
        }
    }
}

impl From<ProposeError> for RefusalV1 {
    fn from(refusal: ProposeError) -> Self {
        match refusal {
            ProposeError::NoLeader => Self::NoLeader,
            ProposeError::Busy => Self::Busy,
            ProposeError::NoSpace => Self::NoSpace,
            ProposeError::Draining => Self::Draining,
            ProposeError::TooLarge => Self::TooLarge,
            ProposeError::NoSuccessor => Self::NoSuccessor,
            ProposeError::ConfigPending => Self::ConfigPending,
            ProposeError::AlreadyMember => Self::AlreadyMember,
            ProposeError::NotMember => Self::NotMember,
            ProposeError::LastVoter => Self::LastVoter,
            ProposeError::Full => Self::Full,
            ProposeError::WouldSplit => Self::WouldSplit,
            ProposeError::NoQuorum => Self::NoQuorum,
            ProposeError::NotUnderstood => Self::NotUnderstood,
        }
    }
}

impl From<RefusalV1> for ProposeError {
    fn from(refusal: RefusalV1) -> Self {
        match refusal {
            RefusalV1::NoLeader => Self::NoLeader,
            RefusalV1::Busy => Self::Busy,
            RefusalV1::NoSpace => Self::NoSpace,
            RefusalV1::Draining => Self::Draining,
            RefusalV1::TooLarge => Self::TooLarge,
            RefusalV1::NoSuccessor => Self::NoSuccessor,
            RefusalV1::ConfigPending => Self::ConfigPending,
            RefusalV1::AlreadyMember => Self::AlreadyMember,
            RefusalV1::NotMember => Self::NotMember,
            RefusalV1::LastVoter => Self::LastVoter,
            RefusalV1::Full => Self::Full,
            RefusalV1::WouldSplit => Self::WouldSplit,
            RefusalV1::NoQuorum => Self::NoQuorum,
            RefusalV1::NotUnderstood => Self::NotUnderstood,
        }
    }
}
