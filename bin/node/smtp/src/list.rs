//! Lists of recipients, as people paste them from mail programs and spreadsheets.
//!
//! Invariant: a list that could mean different people is refused whole, because a mail cannot be taken back.

mod status;
mod table;
#[cfg(test)]
mod tests;

use self::table::Table;
use crate::address::{BRACKETS, is_blank};

/// A line with ASCII's record separator ends a list, so that a table's header does not apply to the addresses that follow.
const LIST_SEPARATOR: &str = "\u{1e}\n";
/// Maximum lists in one text. The last one includes the rest.
const LISTS_MAX: usize = 256;
/// The tab, and the commas and semicolons of Latin, Arabic and East Asian scripts.
const SEPARATORS: [char; 9] = ['\t', ',', ';', '،', '؛', '，', '；', '、', '､'];

/// The people of a list.
#[derive(Default)]
#[expect(missing_debug_implementations, reason = "it holds addresses")]
pub struct List {
    /// The recipients as they are written. An item that is no address is included, so that it is reported.
    pub recipients: Vec<String>,
    /// The rows that get no mail.
    pub skipped: Vec<SkippedRow>,
}

/// A table row whose status says that nobody uses the account.
#[expect(missing_debug_implementations, reason = "it holds an address")]
pub struct SkippedRow {
    /// The line in its own list, counted from 1.
    pub line: usize,
    /// The cell in the recipients' column, which may be empty.
    pub address: String,
    /// The row's status.
    pub reason: SkipReason,
}

/// The reason why a row is skipped.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum SkipReason {
    /// The account is deactivated, suspended, blocked or deleted.
    Deactivated,
    /// The account is not a person's.
    Bot,
}

impl SkipReason {
    /// Its name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Deactivated => "deactivated",
            Self::Bot => "bot",
        }
    }
}

/// The reason why a list is refused, and the fix. It quotes no address.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum ListError {
    /// A row needs a header to be understood.
    #[error(
        "line {0} looks like a table row with several addresses or a status; add a header row that names one column \
         `Email`, or list only the addresses"
    )]
    NoHeader(usize),
    /// The header does not single out a column.
    #[error(
        "columns {0} and {1} both have addresses; name only the recipients' column `Email`, or delete the other"
    )]
    SeveralColumns(usize, usize),
    /// The only addresses may be other people's, such as the managers'.
    #[error(
        "column {0} has addresses, but its header does not name the recipients; if these are the people to invite, \
         name the column `Email`"
    )]
    UnnamedColumn(usize),
    /// A person may have left.
    #[error(
        "line {line} has an unknown status in column {column}; change it to `{active}` or `{inactive}`, or delete \
         the row or the column"
    )]
    UnknownStatus {
        /// The row's line.
        line: usize,
        /// The column, counted from 1.
        column: usize,
        /// A value of that column with which the row is invited.
        active: &'static str,
        /// A value with which it is skipped.
        inactive: &'static str,
    },
    /// Nobody is left to invite.
    #[error(
        "every row is marked as deactivated or as a bot, so nobody is left to invite; change the status of the people \
         to invite, or list only their addresses"
    )]
    AllSkipped,
    /// A header follows an address.
    #[error(
        "line {0} is a header row, but there are addresses above it; delete them, or send each table by itself"
    )]
    LateHeader(usize),
    /// A row's cells may be in the wrong columns.
    #[error(
        "line {0} does not have as many cells as the header row; add the missing cells, or put quotation marks \
         around a cell that contains the separator"
    )]
    RowWidth(usize),
    /// A quoted cell includes the rest of the table.
    #[error("line {0} has a quotation mark that is never closed; close or delete it")]
    OpenQuote(usize),
    /// A guest would become a member.
    #[error("line {0} is a guest, who would become a member; invite guests in a list of their own")]
    Guest(usize),
}

/// Reads a pasted list or table. `as_guests` tells whether the recipients become guests.
///
/// # Errors
/// The list is ambiguous, or all its rows are skipped.
pub fn split_list(text: &str, as_guests: bool) -> Result<List, ListError> {
    let mut people = List::default();
    for list in text.splitn(LISTS_MAX, LIST_SEPARATOR) {
        let list = list.replace("\r\n", "\n").replace('\r', "\n");
        let mut header_line = 0;
        if let Some(table) = Table::find(&list)? {
            if !table.is_plain_list() {
                table.read_into(&mut people, as_guests)?;
                continue;
            }
            header_line = table.header_line();
        }
        for (number, line) in (1..).zip(list.lines()).skip(header_line) {
            let found = split_line(line.trim_matches(is_blank));
            let found = found.ok_or(ListError::NoHeader(number))?;
            people.recipients.extend(found.into_iter().map(str::to_owned));
        }
    }
    if people.recipients.is_empty() && !people.skipped.is_empty() {
        return Err(ListError::AllSkipped);
    }
    Ok(people)
}

/// Splits a line at separators, and between bare addresses at spaces. Names and other cells beside an address are left
/// out. Returns `None` for a table row that only a header could explain.
fn split_line(line: &str) -> Option<Vec<&str>> {
    if !line.contains('@') {
        return Some(Vec::from_iter(line.contains(char::is_alphanumeric).then_some(line)));
    }
    let mut in_quotes = false;
    let is_separator = |c: char| {
        in_quotes ^= c == '"';
        !in_quotes && SEPARATORS.contains(&c)
    };
    let domain = line
        .rsplit('@')
        .next()
        .and_then(|it| it.split(|c: char| !c.is_alphanumeric() && !".-".contains(c)).next());
    let (mut items, mut other_cells, mut before_item) = (Vec::new(), Vec::new(), Vec::new());
    for cell in without_header_name(line).split(is_separator).map(|it| it.trim_matches(is_blank)) {
        let words = || cell.split(is_blank).filter(|word| !word.is_empty());
        if !cell.contains(BRACKETS) && words().all(|word| word.contains('@')) {
            items.extend(words());
            other_cells.append(&mut before_item);
        } else if cell.contains(['@', '＠', '<'])
            || domain.is_some_and(|it| lacks_at_sign(cell, it))
        {
            items.push(cell);
            // These were the beginning of its name, as in `Lee, Ann <ann@example.org>`.
            before_item.clear();
        } else if cell.contains(char::is_alphanumeric) {
            before_item.push(cell);
        }
    }
    other_cells.append(&mut before_item);
    let addresses = Vec::from_iter(items.iter().filter(|it| has_address(it)));
    let has_several = addresses.windows(2).any(|it| !it[0].eq_ignore_ascii_case(it[1]));
    let is_ambiguous = other_cells.iter().any(|cell| has_several || status::is_inactive(cell));
    (!is_ambiguous).then_some(items)
}

/// Whether a cell has something like an address. A handle such as `@ann.lee` is none.
fn has_address(cell: &str) -> bool {
    cell.rsplit_once('@').is_some_and(|(user, domain)| !user.is_empty() && domain.contains('.'))
}

/// Removes `To:`, `Cc:` or their like in any language.
fn without_header_name(line: &str) -> &str {
    let is_name = |name: &str| name.trim_end().chars().all(|c| c.is_alphabetic() || c == '-');
    line.split_once([':', '：']).filter(|(name, _)| is_name(name)).map_or(line, |(_, rest)| rest)
}

/// Whether a cell looks like a mistyped address in this domain, such as `bob.example.org`.
fn lacks_at_sign(cell: &str, domain: &str) -> bool {
    let user = cell.strip_suffix(domain).filter(|_| domain.contains('.'));
    user.is_some_and(|user| !["", "www."].contains(&user) && !user.contains('/'))
}
