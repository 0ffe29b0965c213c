//! The columns of a table that tell whether a person should be invited.
//!
//! The word lists are in the form that `keyword` returns.

use super::{
    ListError, SkipReason,
    table::{is_in, keyword},
};

const STATUS_COLUMNS: &str = "status accountstatus userstatus memberstatus employeestatus employmentstatus \
    accountstate userstate kontostatus";
const ROLE_COLUMNS: &str = "type role accounttype usertype membertype";
/// Beside one of these, `State` is part of a postal address.
const POSTAL_COLUMNS: &str = "city country zip zipcode postalcode";
/// Slack's status of an active person is their role.
const ACTIVE: &str = "active enabled current employed member fullmember regularmember admin owner primaryowner \
    workspaceadmin workspaceowner primaryworkspaceowner orgadmin orgowner primaryorgowner aktiv mitglied";
/// Statuses of accounts that nobody uses. Each can also name a column of yes and no, and so can those of `BOT`.
const DEACTIVATED: &str = "deactivated disabled inactive suspended deleted archived terminated blocked \
    blockcredential signinblocked accountdisabled deaktiviert inaktiv gesperrt";
const BOT: &str = "bot isbot";
/// Names of columns that say no for deactivated accounts.
const ACTIVE_COLUMNS: &str = "active isactive enabled accountenabled aktiv";
const GUEST: &str = "guest singlechannelguest multichannelguest gast";
const YES: &str = "true yes y 1 wahr ja";
const NO: &str = "false no n 0 falsch nein";

/// The meaning of a cell. If a row's cells disagree, the first in this order applies.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Status {
    Skipped(SkipReason),
    Unknown,
    Guest,
    Active,
}

#[derive(Clone, Copy)]
enum Kind {
    /// Every value must be known.
    Status,
    /// Free text such as a job title, in which only the known values matter.
    Role,
    /// Yes means active.
    IsActive,
    /// Yes means skipped.
    IsSkipped(SkipReason),
}

pub(super) struct StatusColumn {
    pub(super) index: usize,
    kind: Kind,
}

impl StatusColumn {
    pub(super) fn find(header: &[String]) -> Vec<Self> {
        let is_postal = header.iter().any(|name| is_in(POSTAL_COLUMNS, &keyword(name)));
        let column = |(index, name): (usize, &String)| {
            let kind = match keyword(name).as_str() {
                "state" if is_postal => Kind::Role,
                "state" => Kind::Status,
                name if is_in(STATUS_COLUMNS, name) => Kind::Status,
                name if is_in(ROLE_COLUMNS, name) => Kind::Role,
                name if is_in(ACTIVE_COLUMNS, name) => Kind::IsActive,
                name => Kind::IsSkipped(skip_reason(name)?),
            };
            Some(Self { index, kind })
        };
        header.iter().enumerate().filter_map(column).collect()
    }

    pub(super) fn status(&self, cell: &str) -> Status {
        if cell.is_empty() {
            return Status::Active;
        }
        let word = keyword(cell);
        let is = |words| is_in(words, &word);
        match (self.kind, skip_reason(&word)) {
            (Kind::Status | Kind::Role, Some(reason)) => Status::Skipped(reason),
            (Kind::Status | Kind::Role, _) if is(GUEST) => Status::Guest,
            (Kind::IsActive, _) if is(NO) => Status::Skipped(SkipReason::Deactivated),
            (Kind::IsSkipped(reason), _) if is(YES) => Status::Skipped(reason),
            (Kind::Status, _) if !is(ACTIVE) => Status::Unknown,
            (Kind::IsActive | Kind::IsSkipped(_), _) if !is(YES) && !is(NO) => Status::Unknown,
            _ => Status::Active,
        }
    }

    pub(super) const fn unknown_status(&self, line: usize) -> ListError {
        let (active, inactive) = match self.kind {
            Kind::Status | Kind::Role => ("Active", "Deactivated"),
            Kind::IsActive => ("true", "false"),
            Kind::IsSkipped(_) => ("false", "true"),
        };
        ListError::UnknownStatus { line, column: self.index + 1, active, inactive }
    }
}

/// Whether a cell is the status of an account that nobody uses.
pub(super) fn is_inactive(cell: &str) -> bool {
    skip_reason(&keyword(cell)).is_some()
}

fn skip_reason(word: &str) -> Option<SkipReason> {
    let lists = [(DEACTIVATED, SkipReason::Deactivated), (BOT, SkipReason::Bot)];
    lists.into_iter().find_map(|(words, reason)| is_in(words, word).then_some(reason))
}
