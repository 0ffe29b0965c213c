//! Wire format of membership changes and their outcomes. Frozen: add new variants at the end.

use election::{EntryId, NodeId, StoreId};
use serde::{Deserialize, Serialize};

use super::IdV1;
use crate::{
    Change, Refusal,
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

impl From<Result<EntryId, Refusal>> for ForwardedV1 {
    fn from(outcome: Result<EntryId, Refusal>) -> Self {
        match outcome {
            Ok(id) => Self::At(id.into()),
            Err(refusal) => Self::Refused(refusal.into()),
        }
    }
}

impl From<ForwardedV1> for Result<EntryId, Refusal> {
    fn from(outcome: ForwardedV1) -> Self {
        match outcome {
            ForwardedV1::At(id) => Ok(id.into()),
            ForwardedV1::Refused(refusal) => Err(refusal.into()),
        }
    }
}

impl From<Refusal> for RefusalV1 {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::NoLeader => Self::NoLeader,
            Refusal::Busy => Self::Busy,
            Refusal::NoSpace => Self::NoSpace,
            Refusal::Draining => Self::Draining,
            Refusal::TooLarge => Self::TooLarge,
            Refusal::NoSuccessor => Self::NoSuccessor,
            Refusal::ConfigPending => Self::ConfigPending,
            Refusal::AlreadyMember => Self::AlreadyMember,
            Refusal::NotMember => Self::NotMember,
            Refusal::LastVoter => Self::LastVoter,
            Refusal::Full => Self::Full,
            Refusal::WouldSplit => Self::WouldSplit,
            Refusal::NoQuorum => Self::NoQuorum,
            Refusal::NotUnderstood => Self::NotUnderstood,
        }
    }
}

impl From<RefusalV1> for Refusal {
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
