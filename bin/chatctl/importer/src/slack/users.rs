//! The users in `users.json`, and the authors that it lacks.

use std::collections::{BTreeMap, HashMap};

use serde::Deserialize;

use super::{
    USERS_MAX, array,
    record::{INVALID, Profile, Record, Text, first_of},
};
use crate::{
    error::ImportError,
    model::{Guest, Skipped, User, UserIndex},
    source::Source,
};

/// Slackbot's id, which is the same in every workspace and is missing from most exports.
const SLACKBOT: &str = "USLACKBOT";

#[derive(Default, Deserialize)]
#[serde(default)]
struct UserRecord {
    id: Text,
    name: Text,
    real_name: Text,
    tz: Text,
    profile: Option<Profile>,
    is_bot: Option<bool>,
    is_app_user: Option<bool>,
    deleted: Option<bool>,
    is_restricted: Option<bool>,
    is_ultra_restricted: Option<bool>,
    is_stranger: Option<bool>,
}

/// The users found so far.
#[derive(Default)]
pub(super) struct Users {
    list: Vec<User>,
    by_key: HashMap<String, UserIndex>,
    /// The user of each bot that has one, by the bot's id. Its messages may name either.
    bots: BTreeMap<String, UserIndex>,
}

impl Users {
    pub(super) fn read(
        source: &mut Source,
        path: &str,
        skipped: &mut Skipped,
    ) -> Result<Self, ImportError> {
        let mut users = Self::default();
        array::for_each(source, path, |record: Option<UserRecord>, line| {
            skipped.move_to(path, line);
            match record.filter(|record| !record.id.0.is_empty()) {
                None => skipped.add_costing(INVALID, 1, 0),
                Some(record) if users.find(&record.id.0).is_some() => {
                    skipped.add("duplicate_record", 1);
                }
                Some(record) => users.add_listed(record, path)?,
            }
            Ok(())
        })?;
        Ok(users)
    }

    pub(super) fn find(&self, key: &str) -> Option<UserIndex> {
        self.by_key.get(key).or_else(|| self.bots.get(key)).copied()
    }

    pub(super) const fn bots(&self) -> &BTreeMap<String, UserIndex> {
        &self.bots
    }

    pub(super) fn into_list(self) -> Vec<User> {
        self.list
    }

    /// Returns the author of a message. An unknown one is a bot, or a person from another organization.
    pub(super) fn add_author<Content>(
        &mut self,
        record: &Record<Content>,
        path: &str,
    ) -> Result<UserIndex, ImportError> {
        let key = record.author_key();
        if let Some(index) = self.find(&key) {
            return Ok(index);
        }
        let none = Profile::default();
        let profile = record.user_profile.as_ref().or(record.bot_profile.as_ref()).unwrap_or(&none);
        let name = first_of([&profile.name.0, &record.username.0]);
        let is_bot = record.subtype.0 == "bot_message"
            || (!record.bot_id.0.is_empty() && record.user_profile.is_none())
            || key.starts_with("bot:");
        let display_name = first_of([&profile.real_name.0, &profile.display_name.0, name]);
        self.add(unlisted(key, name, display_name, is_bot), path)
    }

    /// Returns a member of a direct or group conversation. Without an unknown one, it would be another conversation.
    pub(super) fn add_member(&mut self, id: &str) -> Result<UserIndex, ImportError> {
        match self.find(id) {
            Some(index) => Ok(index),
            None => self.add(unlisted(id.to_owned(), "", "", false), "dms.json or mpims.json"),
        }
    }

    fn add_listed(&mut self, record: UserRecord, path: &str) -> Result<(), ImportError> {
        let Profile { real_name, display_name, title, email, bot_id, .. } =
            record.profile.unwrap_or_default();
        let is_inactive = [record.deleted, record.is_stranger].contains(&Some(true));
        let is_guest = [record.is_restricted, record.is_ultra_restricted].contains(&Some(true));
        let user = User {
            name: first_of([&record.name.0, &display_name.0, &record.id.0]).to_owned(),
            display_name: first_of([&real_name.0, &record.real_name.0, &display_name.0]).to_owned(),
            job_title: title.0,
            time_zone: record.tz.0,
            email: email.0,
            is_bot: record.is_bot == Some(true)
                || record.is_app_user == Some(true)
                || record.id.0 == SLACKBOT,
            suspended: is_inactive || is_guest,
            guest: is_guest.then_some(Guest::new(is_inactive)),
            key: record.id.0,
        };
        let index = self.add(user, path)?;
        if !bot_id.0.is_empty() {
            self.bots.entry(bot_id.0).or_insert(index);
        }
        Ok(())
    }

    fn add(&mut self, user: User, path: &str) -> Result<UserIndex, ImportError> {
        let index = self.list.len();
        if index == USERS_MAX {
            return Err(ImportError::TooMany {
                path: path.to_owned(),
                what: "users",
                limit: USERS_MAX,
            });
        }
        self.by_key.insert(user.key.clone(), index);
        self.list.push(user);
        Ok(index)
    }
}

/// Describes a user that `users.json` lacks. A person is suspended, because they never belonged to the team.
fn unlisted(key: String, name: &str, display_name: &str, is_bot: bool) -> User {
    let is_bot = is_bot || key == SLACKBOT;
    let name = first_of([name, if key == SLACKBOT { "slackbot" } else { &key }]).to_owned();
    let display_name = display_name.to_owned();
    User { key, name, display_name, is_bot, suspended: !is_bot, ..User::default() }
}
