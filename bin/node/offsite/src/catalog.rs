//! Finds the backups that a recovery key can restore, and the newest among them.

use jiff::Timestamp;

use crate::{
    Base, Error, Index, IndexName, Kind, SeriesKey, Store, TailName,
    series::{self, Series},
    shipper::SECOND_US,
    store::read_confirmed,
};

/// The backups of one series.
#[derive(Debug)]
pub struct Catalog {
    /// The backups, newest first.
    pub choices: Vec<Choice>,
    /// The reason why the newest backup may not be the one that the operator wants.
    pub doubt: Option<&'static str>,
}

/// An index that is not partial.
#[derive(Clone, Debug)]
pub struct Choice {
    /// Its name.
    pub name: IndexName,
    /// Its time, size and contents, in words.
    pub description: String,
    /// Whether it is authentic, and all of its objects are listed.
    pub is_restorable: bool,
    /// The start of a replay, if it has an exact state.
    pub base: Option<Base>,
}

impl Catalog {
    /// Reads the indexes. Without `with_surplus`, it stops at those that a rotation would have deleted.
    ///
    /// # Errors
    /// The store fails, or has no index of this key.
    pub fn read(store: &dyn Store, key: &SeriesKey, with_surplus: bool) -> Result<Self, Error> {
        let others = series::others(store, key)?;
        let series = Series::list(store, key)?;
        if series.indexes.is_empty() {
            return Err(Error::Choice(match others.as_slice() {
                [] if store.list("")?.folders.iter().any(|it| it == "index") => {
                    "this is the folder of one series: name its parent".to_owned()
                }
                [] => "there are no backups at this place: check its prefix".to_owned(),
                _ => format!(
                    "this recovery key is for series {}, but the backups here belong to another key (series {})",
                    key.series(),
                    others.join(", ")
                ),
            }));
        }
        let (mut choices, mut newest, mut is_forked) = (Vec::<Choice>::new(), None::<Index>, false);
        let (mut date, mut failure) = (None, None);
        for &name in series.indexes.iter().rev() {
            let is_surplus =
                newest.as_ref().is_some_and(|it| name.number < it.floor && !it.keeps(name));
            if is_surplus && !with_surplus && choices.iter().any(|it| it.is_restorable) {
                continue;
            }
            let control = || series::indexes(store, &key.series()).map(drop);
            let index =
                match read_confirmed(&name.key(key), || Index::read(store, key, name), control) {
                    Ok(Some(index)) => index,
                    Ok(None) => {
                        choices.push(Choice::broken(name, "damaged or forged"));
                        continue;
                    }
                    Err(Error::Unreadable(_, cause)) => {
                        choices.push(Choice::broken(name, &format!("unreadable: {cause}")));
                        failure = Some(*cause);
                        continue;
                    }
                    Err(error) => return Err(error),
                };
            date =
                date.or_else(|| (index.kind != Kind::Partial).then_some((index.time, index.entry)));
            choices.extend(Choice::of(&index, &series));
            let newest = newest.get_or_insert_with(|| index.clone());
            // A failover leaves an index that was never committed, but that has no later data.
            let is_ahead = !is_surplus && !newest.keeps(name) && index.entry > newest.entry;
            is_forked |= newest.conflict
                || is_ahead
                || series::is_forked(newest, index.previous.into_iter());
        }
        // If nothing can be read, the cause is more likely a permission than corruption.
        if let Some(error) = failure.filter(|_| newest.is_none()) {
            return Err(error);
        }
        let doubt = if is_forked {
            Some(
                "two clusters have written these backups, because disks were cloned or rolled back",
            )
        } else if let Some(date) = date {
            others
                .iter()
                .map(|it| doubt_of(store, it, date))
                .find_map(Result::transpose)
                .transpose()?
        } else {
            None
        };
        Ok(Self { choices, doubt })
    }

    /// Returns the backups to try, newest first. `point` is a number, or the whole name of an index.
    ///
    /// # Errors
    /// The operator must choose one, or `point` does not name exactly one.
    pub fn select(&self, point: Option<&str>) -> Result<Vec<&Choice>, Error> {
        let is_named = |it: &&Choice| {
            point.is_none_or(|point| {
                point.parse() == Ok(it.name.number) || point == it.name.to_string()
            })
        };
        let named = Vec::from_iter(self.choices.iter().filter(is_named));
        let problem = match (point, self.doubt) {
            _ if self.choices.is_empty() => {
                return Err(Error::Choice("the first backup has not finished".to_owned()));
            }
            (Some(point), _) if named.is_empty() => format!("there is no backup {point}"),
            (Some(point), _) if named.len() > 1 => {
                format!("several backups have the number {point}")
            }
            (None, Some(doubt)) => doubt.to_owned(),
            (Some(_), _) | (None, None) => return Ok(named),
        };
        Err(Error::Choice(format!(
            "{problem}. Choose one of these with --point:\n{}",
            self.table().trim_end()
        )))
    }

    /// One line per span of time to which the log can be replayed, newest first. It trusts the names of the tails.
    ///
    /// # Errors
    /// The store fails.
    pub fn windows(&self, store: &dyn Store, key: &SeriesKey) -> Result<String, Error> {
        let (names, mut windows) = (TailName::list(store, key)?, Vec::<(u64, TailName)>::new());
        let restorable = self.choices.iter().filter(|it| it.is_restorable);
        for base in restorable.filter_map(|it| it.base.as_ref()) {
            let from_s = base.time_us.div_ceil(SECOND_US);
            match (TailName::reach(&names, base.mark.entry), windows.last_mut()) {
                (Some(end), Some(newer)) if end == newer.1 => newer.0 = from_s,
                (end, _) => windows.extend(end.map(|end| (from_s, end))),
            }
        }
        let time = |seconds: u64| format_time(seconds.try_into().unwrap_or(0));
        let line = |(from_s, end): (u64, TailName)| {
            let text = format!("  from {} to {}\n", time(from_s), time(end.time_s));
            (from_s <= end.time_s).then_some(text)
        };
        Ok(windows.into_iter().filter_map(line).collect())
    }

    /// One line per backup, which begins with the value for `--point`.
    #[must_use]
    pub fn table(&self) -> String {
        let line = |Choice { name, description, .. }: &Choice| {
            let is_shared =
                self.choices.iter().any(|it| it.name != *name && it.name.number == name.number);
            let label = if is_shared { name.to_string() } else { name.number.to_string() };
            format!("{label:>6}  {description}\n")
        };
        self.choices.iter().map(line).collect()
    }
}

impl Choice {
    fn broken(name: IndexName, problem: &str) -> Self {
        Self {
            name,
            description: format!("its index is {problem}"),
            is_restorable: false,
            base: None,
        }
    }

    fn of(index: &Index, series: &Series) -> Option<Self> {
        let missing = index.objects().filter(|it| !series.has(it)).count();
        let time = format_time(index.time);
        let remark = match index.kind {
            Kind::Partial => return None,
            _ if missing > 0 => format!("; objects that are missing or truncated: {missing}"),
            Kind::Incomplete => {
                "; it lacks some messages or files, which no node could read".to_owned()
            }
            Kind::Complete => String::new(),
        };
        let description = format!(
            "{time}, up to entry {}, {:.1} MB{remark}",
            index.entry,
            index.bytes() as f64 / f64::from(1 << 20)
        );
        Some(Self {
            name: index.name,
            description,
            is_restorable: missing == 0,
            base: index.base.clone(),
        })
    }

    /// Reads its index again.
    ///
    /// # Errors
    /// The index is missing or damaged, or the store fails.
    pub fn index(&self, store: &dyn Store, key: &SeriesKey) -> Result<Index, Error> {
        Index::read(store, key, self.name)?.ok_or_else(|| Error::Damaged(self.name.key(key)))
    }
}

fn format_time(seconds: i64) -> String {
    Timestamp::from_second(seconds).unwrap_or_default().strftime("%F %T UTC").to_string()
}

/// Compares the newest backup of another series with `date`, a time and an entry. The store's own times are useless,
/// because a copy resets them. Those in the other indexes are not authentic, so they only cause a question.
fn doubt_of(
    store: &dyn Store,
    other: &str,
    date: (i64, u64),
) -> Result<Option<&'static str>, Error> {
    for name in series::indexes(store, other)?.into_iter().rev() {
        match Index::claimed_date(store, &format!("{other}/index/{name}.json")) {
            Ok(None) => {}
            Ok(Some(newest)) => {
                return Ok((newest >= date).then_some(
                    "this place has newer backups that belong to another recovery key",
                ));
            }
            Err(error) if error.may_be_of_object() || matches!(error, Error::Damaged(_)) => {
                return Ok(Some(
                    "this place has backups of another recovery key, which may be newer",
                ));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}
