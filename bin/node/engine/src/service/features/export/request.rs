//! The request for a team export: its names and dates, and the ticket with which a browser downloads it.

use chat::{
    Rejection, State, TokenHash,
    export::{ExportFilter, ExportQuery, ExportScope, FILTER_NAMES_MAX},
    limits::SECOND_US,
    permissions::Permission,
};
use serde::{Deserialize, Serialize};

use super::super::{channel::lookup_channel_name, users::lookup_username};
use crate::{
    clock::utc::from_date_or_rfc3339,
    service::{Caller, RequestContext, Service, ServiceError},
};

const TICKET_PURPOSE: &str = "export";
/// The time within which the download must start. It is short, because a URL ends up in histories and logs.
const TICKET_LIFETIME_US: u64 = 60 * SECOND_US;
/// The characters of a wrong name or date that an error repeats.
const QUOTED_CHARS_MAX: usize = 64;

/// A team export, as its owner has typed it.
#[derive(Clone, Debug, Default)]
pub struct ExportRequest {
    /// Whether it includes other people's private conversations.
    pub private: bool,
    /// The usernames of the authors, or none for all.
    pub from: Vec<String>,
    /// The names of the channels, or none for all conversations.
    pub channels: Vec<String>,
    /// The first date or time, as in a search.
    pub after: Option<String>,
    /// The date or time at which it ends.
    pub before: Option<String>,
    /// Whether it adds what a legal hold keeps, and the channels in their undo period.
    pub includes_deleted: bool,
}

/// A team export whose names and dates are resolved.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct TeamExport {
    pub(super) private: bool,
    pub(super) query: ExportQuery,
}

impl TeamExport {
    pub(super) const fn scope(&self) -> ExportScope {
        if self.private { ExportScope::Everything } else { ExportScope::Team }
    }
}

impl ExportRequest {
    fn resolve(&self, state: &State, caller: Caller) -> Result<TeamExport, ServiceError> {
        state.check_permission(caller.account, Permission::Export)?;
        (self.from.len().max(self.channels.len()) <= FILTER_NAMES_MAX).ok_or_else(|| {
            let message = format!(
                "an export can name at most {FILTER_NAMES_MAX} people and as many channels"
            );
            wrong_filter(message, "split the export")
        })?;
        let query = ExportQuery {
            after_us: date("after", self.after.as_deref())?,
            before_us: date("before", self.before.as_deref())?,
            includes_deleted: self.includes_deleted,
            ..ExportQuery::default()
        };
        query.validate().map_err(|_period| {
            wrong_filter(
                "an export's start must be before its end".to_owned(),
                "make `after` earlier than `before`",
            )
        })?;
        let mut export = TeamExport { private: self.private, query: query.clone() };
        let all = ExportFilter {
            by: caller.account,
            scope: export.scope(),
            upto: state.applied(),
            query,
        };
        let ExportQuery { from, channels, .. } = &mut export.query;
        for name in &self.from {
            let author = lookup_username(name).and_then(|name| state.export_author(&name));
            from.push(author.map_err(|rejection| wrong_author(rejection, name))?);
        }
        for name in &self.channels {
            let found = lookup_channel_name(name).map(|name| state.export_channels(&all, &name));
            channels
                .extend(found.ok().filter(|it| !it.is_empty()).ok_or_else(|| wrong_channel(name))?);
        }
        from.sort_unstable();
        from.dedup();
        channels.sort_unstable();
        channels.dedup();
        export.query.validate()?;
        Ok(export)
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(QUOTED_CHARS_MAX).collect()
}

fn date(field: &str, text: Option<&str>) -> Result<Option<u64>, ServiceError> {
    let parse = |text: &str| {
        from_date_or_rfc3339(text.trim()).ok_or_else(|| {
            let example =
                "a date like 2026-01-31 or a time like 2026-01-31T12:00:00Z, from 1970 on";
            ServiceError::malformed(format!(
                "`{field}` must be {example}, not `{}`",
                shortened(text)
            ))
        })
    };
    text.map(parse).transpose()
}

fn wrong_filter(message: String, hint: &str) -> ServiceError {
    ServiceError { message, hint: hint.to_owned(), ..Rejection::ExportFilterInvalid.into() }
}

fn wrong_author(rejection: Rejection, name: &str) -> ServiceError {
    let error = ServiceError::from(rejection).with_term(&shortened(name));
    if rejection != Rejection::AccountDeleted {
        return error;
    }
    let hint =
        "the messages of a deleted account are linked to nobody: filter by channel or date instead";
    ServiceError { hint: hint.to_owned(), ..error }
}

fn wrong_channel(name: &str) -> ServiceError {
    let hint = "check the name; other people's private channels need --include-private, and deleted ones \
                --include-deleted";
    let error = ServiceError::from(Rejection::NoSuchChannel).with_term(&shortened(name));
    ServiceError { hint: hint.to_owned(), ..error }
}

impl RequestContext {
    /// Checks a request, and resolves its names and dates. It sees every write acknowledged so far. Owners only.
    ///
    /// # Errors
    /// The caller is not an owner, or a name, a date or their combination is wrong.
    pub async fn resolve_export(
        &self,
        caller: Caller,
        request: &ExportRequest,
    ) -> Result<TeamExport, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        self.read_untracked(|state| request.resolve(state, caller))
    }

    /// Returns a ticket for the export, and its expiry. `token` is the caller's bearer token.
    ///
    /// # Errors
    /// Too many exports are running, or this node has no seal key.
    pub fn export_ticket(
        &self,
        caller: Caller,
        export: &TeamExport,
        token: &str,
    ) -> Result<(String, u64), ServiceError> {
        // A page cannot show an error of the download itself.
        drop(self.service.shared.exports.admit(caller.account, export.scope())?);
        let content =
            serde_json::json!((hex::encode(self.service.bearer_hash(token)), export)).to_string();
        let ticket = self.service.seal_ticket(TICKET_PURPOSE, &content, TICKET_LIFETIME_US)?;
        Ok((ticket, self.service.clock_us().saturating_add(TICKET_LIFETIME_US)))
    }
}

impl Service {
    /// Returns the hash of the token and the export in a ticket, unless the ticket is invalid or has expired.
    #[must_use]
    pub fn open_export_ticket(&self, ticket: &str) -> Option<(TokenHash, TeamExport)> {
        let content = self.open_ticket(TICKET_PURPOSE, ticket)?;
        let (hash, export) = serde_json::from_str::<(String, _)>(&content).ok()?;
        Some((hex::decode(hash).ok()?.try_into().ok()?, export))
    }
}
