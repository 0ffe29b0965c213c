//! User groups.

use chat::{
    AccountId, Rejection, RequestId,
    batch::Part,
    normalize,
    user_groups::{USER_GROUP_MEMBERS_MAX, UserGroupAction, UserGroupView},
};

use super::{account::validate_new_name, bots::lookup_bot_name, users::lookup_username};
use crate::service::{Caller, RequestContext, ServiceError, context::page_size};

/// A page ends once its groups have this many members.
const PAGE_MEMBERS: usize = 5 * USER_GROUP_MEMBERS_MAX;

impl RequestContext {
    /// Returns a page of groups, and the cursor of the next.
    ///
    /// # Errors
    /// The limit is out of range.
    pub fn user_groups(
        &self,
        after: &str,
        limit: Option<usize>,
    ) -> Result<(Vec<UserGroupView>, Option<String>), ServiceError> {
        let (limit, mut members, mut page) = (page_size(limit)?, 0, Vec::<UserGroupView>::new());
        let next = self.read_state(|state| {
            for group in state.user_group_names(after).filter_map(|name| state.user_group(name)) {
                if page.len() == limit || members >= PAGE_MEMBERS {
                    return page.last().map(|last| last.name.clone());
                }
                members += group.users.len();
                page.push(group);
            }
            None
        });
        Ok((page, next))
    }

    /// Creates a group, perhaps with the bot that may replace its members.
    ///
    /// # Errors
    /// The caller is no admin, the name is taken, a user is unknown, or a limit is reached.
    pub async fn create_user_group(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        users: &[String],
        bot: Option<&str>,
    ) -> Result<UserGroupView, ServiceError> {
        let name = validate_new_name(normalize::name(name, '@'))?;
        let action = UserGroupAction::Create(self.account_ids(users).await?);
        let bot = bot.map(|it| set_bot(Some(it))).transpose()?;
        self.change_user_group(caller, request, &name, [action].into_iter().chain(bot).collect())
            .await
    }

    /// Changes a group's members and its bot, both or neither. `None` leaves one unchanged, and an empty name removes
    /// the bot.
    ///
    /// # Errors
    /// The caller lacks the permission, or a user or the bot is unknown.
    pub async fn update_user_group(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        users: Option<&[String]>,
        bot: Option<&str>,
    ) -> Result<UserGroupView, ServiceError> {
        let mut actions = Vec::new();
        if let Some(users) = users {
            actions.push(UserGroupAction::SetMembers(self.account_ids(users).await?));
        }
        if let Some(bot) = bot {
            actions.push(set_bot(Some(bot).filter(|it| !it.is_empty()))?);
        }
        if actions.is_empty() {
            return Err(ServiceError::malformed("specify the members or the bot"));
        }
        self.change_user_group(caller, request, name, actions).await
    }

    /// Names the bot that may replace a group's members.
    ///
    /// # Errors
    /// The caller is no admin, or the bot is unknown.
    pub async fn set_user_group_bot(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        bot: Option<&str>,
    ) -> Result<UserGroupView, ServiceError> {
        self.change_user_group(caller, request, name, vec![set_bot(bot)?]).await
    }

    /// Deletes a group.
    ///
    /// # Errors
    /// The caller is no admin, or the group is unknown.
    pub async fn delete_user_group(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<(), ServiceError> {
        self.change_user_group(caller, request, name, vec![UserGroupAction::Delete]).await.map(drop)
    }

    async fn change_user_group(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        actions: Vec<UserGroupAction>,
    ) -> Result<UserGroupView, ServiceError> {
        let name = lookup_username(name).or(Err(Rejection::NoSuchUserGroup))?;
        let parts = actions.into_iter().map(|action| Part::UserGroup(name.clone(), action));
        self.execute_all(caller, request, parts.into_iter().collect()).await?;
        // The change succeeded even if the group has been deleted since.
        Ok(self.read_state(|state| state.user_group(&name)).unwrap_or(UserGroupView {
            name,
            users: Vec::new(),
            bot: None,
        }))
    }

    /// A command has no room for a full group's names. A name never changes its account, so a retry gets the same ids.
    async fn account_ids(&self, users: &[String]) -> Result<Vec<AccountId>, ServiceError> {
        if users.len() > USER_GROUP_MEMBERS_MAX {
            return Err(Rejection::UserGroupFull.into());
        }
        self.barrier().await?;
        let id = |user: &String| {
            let name = lookup_username(user)?;
            let found = self.read_untracked(|state| state.account_named(&name)).map(|it| it.id);
            found.ok_or_else(|| ServiceError::from(Rejection::NoSuchUser).with_term(&name))
        };
        users.iter().map(id).collect()
    }
}

fn set_bot(bot: Option<&str>) -> Result<UserGroupAction, ServiceError> {
    Ok(UserGroupAction::SetBot(bot.map(lookup_bot_name).transpose()?))
}
