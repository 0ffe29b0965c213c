//! Tables with a header row, which chooses the recipients' column.
//!
//! The word lists are in the form that `keyword` returns.

use std::collections::BTreeSet;

use super::{
    LIST_SEPARATOR, List, ListError, SkippedRow, has_address,
    status::{Status, StatusColumn},
};
use crate::address::is_blank;

const DELIMITERS: [u8; 4] = *b"|,;\t";
/// The size of the CSV reader's buffer. Its input is in memory already.
const BUFFER_BYTES: usize = 1_024;
/// Names of the column with a person's own address. They must match whole, because `Manager email` is somebody else's.
const ADDRESS_COLUMNS: &str = "email emails mail emailaddress emailaddresses mailaddress email1value workemail \
    primaryemail businessemail useremail primarysmtpaddress emailadresse emailadressen mailadresse emailadres \
    adresseemail courriel correo correoelectrónico epost sähköposti почта электроннаяпочта メール メールアドレス 邮箱 电子邮件 이메일 \
    البريدالإلكتروني דואל";
/// Microsoft's sign-in name. It is the address only in a table without another, because it need not be a mailbox.
const SIGN_IN_COLUMNS: &str = "userprincipalname benutzerprinzipalname";

struct Row {
    /// The number of its first line.
    line: usize,
    cells: Vec<String>,
}

impl Row {
    fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", String::as_str)
    }

    fn filled(&self) -> impl Iterator<Item = &String> {
        self.cells.iter().filter(|cell| cell.contains(char::is_alphanumeric))
    }

    fn has_at_sign(&self) -> bool {
        self.cells.iter().any(|cell| cell.contains('@'))
    }

    fn address_columns(&self) -> impl Iterator<Item = usize> {
        (0..self.cells.len()).filter(|column| has_address(self.cell(*column)))
    }

    /// The columns that this row, as a header, names as the people's own addresses.
    fn named_columns(&self) -> impl Iterator<Item = usize> {
        let columns = move |names| {
            (0..self.cells.len()).filter(move |it| is_in(names, &keyword(self.cell(*it))))
        };
        let has_address_column = columns(ADDRESS_COLUMNS).next().is_some();
        columns(if has_address_column { ADDRESS_COLUMNS } else { SIGN_IN_COLUMNS })
    }

    /// Orders the candidates for the header: a title above it, and a row without an address below it, rank lower.
    fn rank(&self) -> (bool, usize, usize) {
        (self.named_columns().next().is_some(), self.filled().count(), self.cells.len())
    }
}

pub(super) struct Table {
    header: Row,
    rows: Vec<Row>,
    /// The line of the row whose quoted cell never ends.
    open_quote: Option<usize>,
}

impl Table {
    /// Finds the header above the first address, and the delimiter with it. Lines must end in `\n`.
    pub(super) fn find(text: &str) -> Result<Option<Self>, ListError> {
        let mut tables = Vec::new();
        for delimiter in DELIMITERS {
            let (mut rows, open_quote) = read_rows(text, delimiter);
            let first_address = rows.iter().position(Row::has_at_sign).unwrap_or(rows.len());
            let (above, below) = rows.split_at(first_address);
            let is_header = |row: &&Row| !row.has_at_sign() && matches!(row.rank(), (true, 2.., _));
            if let Some(row) = below.iter().find(is_header) {
                return Err(ListError::LateHeader(row.line));
            }
            if let Some((at, _)) = above.iter().enumerate().max_by_key(|(_, row)| row.rank()) {
                let below = rows.split_off(at + 1);
                tables.extend(rows.pop().map(|header| Self { header, rows: below, open_quote }));
            }
        }
        Ok(tables.into_iter().filter(Self::has_header).max_by_key(|table| table.header.rank()))
    }

    /// A header without a known name must differ from a person whose address is missing or mistyped.
    fn has_header(&self) -> bool {
        let (is_named, filled, _) = self.header.rank();
        let is_name = |cell: &str| cell.contains(char::is_alphabetic) && !cell.contains('.');
        let mentions_mail =
            |cell: &str| cell.split(is_blank).any(|word| is_in(ADDRESS_COLUMNS, &keyword(word)));
        let columns: BTreeSet<_> = self.rows.iter().flat_map(Row::address_columns).collect();
        let mut names = columns.into_iter().map(|column| self.header.cell(column));
        is_named || names.any(|name| is_name(name) && (filled > 1 || mentions_mail(name)))
    }

    /// Whether the header is only a heading such as `Email`, below which a line may have several addresses.
    pub(super) fn is_plain_list(&self) -> bool {
        matches!(self.header.rank(), (true, _, 1))
    }

    pub(super) const fn header_line(&self) -> usize {
        self.header.line
    }

    /// Adds each row to the recipients, or to the skipped rows.
    pub(super) fn read_into(&self, list: &mut List, as_guests: bool) -> Result<(), ListError> {
        if let Some(line) = self.open_quote {
            return Err(ListError::OpenQuote(line));
        }
        if let Some(row) = self.rows.iter().find(|row| self.may_be_shifted(row)) {
            return Err(ListError::RowWidth(row.line));
        }
        let column = self.column()?;
        let status_columns = StatusColumn::find(&self.header.cells);
        for row in &self.rows {
            let line = row.line;
            let statuses = status_columns.iter().map(|it| (it.status(row.cell(it.index)), it));
            match statuses.min_by_key(|(status, _)| *status) {
                Some((Status::Skipped(reason), _)) => {
                    list.skipped.push(SkippedRow {
                        line,
                        address: row.cell(column).to_owned(),
                        reason,
                    });
                    continue;
                }
                Some((Status::Unknown, column)) => return Err(column.unknown_status(line)),
                Some((Status::Guest, _)) if !as_guests => return Err(ListError::Guest(line)),
                _ => {}
            }
            list.recipients.push(match row.cell(column) {
                // The report must not offer another column's address for a second attempt.
                "" => match row.filled().find(|cell| !cell.contains('@')) {
                    Some(name) => format!("line {} ({name})", row.line),
                    None => format!("line {}", row.line),
                },
                cell => cell.to_owned(),
            });
        }
        Ok(())
    }

    /// Empty cells at the end are often added or dropped. That is harmless unless the row has a second address.
    fn may_be_shifted(&self, row: &Row) -> bool {
        let width = self.header.cells.len();
        row.cells.iter().skip(width).any(|cell| !cell.is_empty())
            || (row.cells.len() != width && row.address_columns().count() > 1)
    }

    /// The column that the header names as the recipients'.
    fn column(&self) -> Result<usize, ListError> {
        let mut columns: BTreeSet<_> = self.rows.iter().flat_map(Row::address_columns).collect();
        let named: BTreeSet<_> = self.header.named_columns().collect();
        columns.retain(|column| named.is_empty() || named.contains(column));
        match (columns.pop_first(), columns.pop_first()) {
            (Some(first), Some(second)) => Err(ListError::SeveralColumns(first + 1, second + 1)),
            (Some(only), _) if named.is_empty() => Err(ListError::UnnamedColumn(only + 1)),
            (only, _) => Ok(only.or_else(|| named.first().copied()).unwrap_or_default()),
        }
    }
}

/// Returns the rows that have any content, and the line of one whose quoted cell never ends.
fn read_rows(text: &str, delimiter: u8) -> (Vec<Row>, Option<usize>) {
    // The reader accepts an open quote. A last row that it swallows reveals one.
    let text = format!("{text}\n{LIST_SEPARATOR}");
    let mut builder = csv::ReaderBuilder::new();
    builder.delimiter(delimiter).has_headers(false).flexible(true).buffer_capacity(BUFFER_BYTES);
    // A flexible reader of UTF-8 in memory has no errors.
    let records = builder.from_reader(text.as_bytes()).into_records().map_while(Result::ok);
    let mut rows = Vec::from_iter(records.map(|record| Row {
        line: record.position().and_then(|it| line_at(&text, it)).unwrap_or_default(),
        cells: record.iter().map(|cell| cell.trim_matches(is_blank).to_owned()).collect(),
    }));
    let open_quote = rows.pop_if(|last| last.cells == [LIST_SEPARATOR.trim_end()]).is_none();
    let open_quote = rows.last().filter(|_| open_quote).map(|row| row.line);
    rows.retain(|row| row.has_at_sign() || row.filled().next().is_some());
    (rows, open_quote)
}

/// A record's position lies before the empty lines above it.
fn line_at(text: &str, position: &csv::Position) -> Option<usize> {
    let rest = text.get(usize::try_from(position.byte()).ok()?..)?;
    let empty_lines = rest.bytes().take_while(|byte| *byte == b'\n').count();
    Some(usize::try_from(position.line()).ok()? + empty_lines)
}

/// A cell's letters and digits in lowercase, without a remark such as `[Required]`.
pub(super) fn keyword(cell: &str) -> String {
    let letters = cell.chars().take_while(|c| *c != '[').filter(|c| c.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

pub(super) fn is_in(words: &str, keyword: &str) -> bool {
    words.split(' ').any(|word| word == keyword)
}
