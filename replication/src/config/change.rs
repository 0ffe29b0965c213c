//! Derives the next configuration from a change. The leader decides whether the change is allowed now.
//!
//! Invariants: only the operator's requests change the target size, and the mode always fits the number of voters.

use election::{Index, NodeId, StoreId, VOTERS_MAX};

use super::{ADDRESS_BYTES_MAX, ClusterConfig, MEMBERS_MAX, Member, default_mode};
use crate::{Change, ProposeError};

impl ClusterConfig {
    /// Applies a change to this configuration, which is at `index`.
    pub(crate) fn changed(&self, index: Index, change: Change) -> Result<Self, ProposeError> {
        let mut next = Self { predecessor: index, ..self.clone() };
        let (sets_address, stores) = (change.sets_address(), change.replaced_stores());
        match (change.settings_after(self.settings), change) {
            (Some(settings), _) => {
                settings.check().map_err(|_out_of_bounds| ProposeError::Unsupported)?;
                next.settings = settings;
            }
            (None, Change::Add(member)) if sets_address => next.set_address(member)?,
            (None, Change::Add(member)) => match stores {
                Some((lost, _)) if self.member(member.node).is_some_and(|it| it.store != lost) => {
                    return Err(ProposeError::AlreadyMember);
                }
                Some((_, new)) => next.replace(member.node, Some(new))?,
                None => next.add(member)?,
            },
            (None, Change::Remove(node)) => {
                next.remove_member(node).ok_or(ProposeError::NotMember)?;
                next.target_size = next.target_size.saturating_sub(1).max(1);
            }
            (None, Change::Replace(node, _)) => next.replace(node, None)?,
            (None, Change::Transfer(_) | Change::Set(_)) => {}
        }
        if next.voters.is_empty() {
            return Err(ProposeError::LastVoter);
        }
        next.update_mode(self);
        Ok(next)
    }

    /// Promotes a learner to voter.
    pub(crate) fn promote(&mut self, node: NodeId) {
        let before = self.clone();
        if let Some(at) = self.learners.iter().position(|member| member.node == node) {
            let learner = self.learners.remove(at);
            insert(&mut self.voters, learner);
        }
        self.update_mode(&before);
    }

    /// Moves an unresponsive voter to the known nodes. This configuration is at `index`.
    pub(crate) fn without(&self, index: Index, node: NodeId) -> Self {
        let mut next = Self { predecessor: index, ..self.clone() };
        if let Some(member) = next.remove_member(node) {
            insert(&mut next.known, member);
        }
        next.update_mode(self);
        next
    }

    /// Re-adds a known node as a learner.
    pub(crate) fn re_adding(&self, index: Index, node: NodeId) -> Self {
        let mut next = Self { predecessor: index, ..self.clone() };
        if let Some(member) = next.remove_member(node) {
            insert(&mut next.learners, member);
        }
        next
    }

    fn add(&mut self, member: Member) -> Result<(), ProposeError> {
        let members = self.voters.len() + self.learners.len() + self.known.len();
        if self.member(member.node).is_some() {
            return Err(ProposeError::AlreadyMember);
        }
        if members >= MEMBERS_MAX || usize::from(self.target_size) >= VOTERS_MAX {
            return Err(ProposeError::Full);
        }
        if member.peer.len().max(member.client.len()) > ADDRESS_BYTES_MAX {
            return Err(ProposeError::TooLarge);
        }
        insert(&mut self.learners, member);
        self.target_size += 1;
        Ok(())
    }

    /// Makes a member a learner with this store, or one that awaits any store.
    fn replace(&mut self, node: NodeId, store: Option<StoreId>) -> Result<(), ProposeError> {
        let member = self.remove_member(node).ok_or(ProposeError::NotMember)?;
        insert(&mut self.learners, Member { store, ..member });
        Ok(())
    }

    fn set_address(
        &mut self,
        Member { node, peer, client, .. }: Member,
    ) -> Result<(), ProposeError> {
        let mut members = self.voters.iter_mut().chain(&mut self.learners).chain(&mut self.known);
        let member = members.find(|member| member.node == node).ok_or(ProposeError::NotMember)?;
        for (stored, new) in [(&mut member.peer, peer), (&mut member.client, client)] {
            if new.len() > ADDRESS_BYTES_MAX {
                return Err(ProposeError::TooLarge);
            } else if !new.is_empty() {
                *stored = new;
            }
        }
        Ok(())
    }

    /// Removes a member, whatever its role.
    fn remove_member(&mut self, node: NodeId) -> Option<Member> {
        [&mut self.voters, &mut self.learners, &mut self.known].into_iter().find_map(|list| {
            let at = list.iter().position(|member| member.node == node)?;
            Some(list.remove(at))
        })
    }

    /// Resets the mode if the number of voters changed.
    fn update_mode(&mut self, before: &Self) {
        if self.voters.len() != before.voters.len() {
            self.mode = default_mode(self.voters.len());
        }
    }
}

fn insert(list: &mut Vec<Member>, member: Member) {
    let at = list.partition_point(|other| other.node < member.node);
    list.insert(at, member);
}
