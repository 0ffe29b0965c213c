//! States of feature level 15 that release 0.5.0 can reach, but cannot load from a checkpoint.
//!
//! This build loads them. They matter only while a cluster is below [`LEVEL_16`], when it may still have nodes
//! of that release, or go back to it.

use alloc::{format, string::String, vec::Vec};
use core::fmt;

use crate::{
    bots::sockets::BOT_CLIENTS,
    id::{AccountId, ConversationId},
    limits::LEVEL_16,
    state::State,
};

/// The largest checkpoint item that release 0.5.0 loads.
const ITEM_BYTES_MAX: usize = 8 << 10;

/// A reason why release 0.5.0 cannot load a state. Its text names the account and the channel, a private one by id.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Obstacle {
    /// The guest or the bot.
    pub account: AccountId,
    /// The channel that the guest moderates.
    pub channel: Option<ConversationId>,
    /// A suggested fix, as a sentence without a final period.
    pub hint: String,
    message: String,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl State {
    /// The reasons why release 0.5.0 could not load this state. Empty from [`LEVEL_16`] on.
    ///
    /// Reads only the guests' memberships and the bots' sockets.
    #[must_use]
    pub fn rollback_obstacles(&self) -> Vec<Obstacle> {
        if self.level >= LEVEL_16 {
            return Vec::new();
        }
        let guests = self.accounts.guests().keys().flat_map(|&guest| {
            self.moderated_by(guest).map(move |channel| self.guest_obstacle(channel, guest))
        });
        let items = self.bot_clients.keys().zip((BOT_CLIENTS.items)(self));
        let bots = items.filter(|(_, item)| item.len() > ITEM_BYTES_MAX).map(|(&account, _)| {
            let name = &self.account_known(account).name;
            Obstacle {
                account,
                channel: None,
                hint: format!("let @{name} connect and acknowledge its events"),
                message: format!("the bot @{name} has too many unacknowledged events"),
            }
        });
        guests.chain(bots).collect()
    }

    /// The obstacle that `by` would create by undoing the pending action `id`. A node refuses such an undo unless it is
    /// a retry. The fold cannot, because entries of level 15 must replay as they did.
    ///
    /// `None` from [`LEVEL_16`] on, and for a caller who may not undo the action.
    #[must_use]
    pub fn undo_obstacle(&self, by: AccountId, id: u64) -> Option<Obstacle> {
        (self.level < LEVEL_16).then_some(())?;
        let (channel, account) = self.returning_guest_moderator(by, id)?;
        let name = &self.account_known(account).name;
        Some(Obstacle {
            account,
            channel: Some(channel),
            hint: format!("finish the upgrade, or make @{name} a member until after the undo"),
            message: format!(
                "the guest @{name} would return as a moderator, and nodes of release 0.5.0 could not start again"
            ),
        })
    }

    fn guest_obstacle(&self, id: ConversationId, account: AccountId) -> Obstacle {
        let name = &self.account_known(account).name;
        let channel = match self.channel_at(id).filter(|channel| !channel.private) {
            Some(channel) => format!("#{}", channel.name),
            None => format!("the private channel with id {id}"),
        };
        Obstacle {
            account,
            channel: Some(id),
            hint: format!("make @{name} a member, and then a guest again"),
            message: format!("the guest @{name} is a moderator of {channel}"),
        }
    }
}
