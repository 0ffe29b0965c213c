//! Checks the history of one register for linearizability, by a search over the orders of concurrent operations.

use std::{collections::BTreeSet, time::Instant};

/// An operation that returns the previous value. Every written value is unique.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    /// The value that a compare-and-swap expects.
    pub(crate) expected: Option<String>,
    pub(crate) written: Option<String>,
    pub(crate) began: Instant,
    /// The time and value of the response, or `None` if the outcome is unknown.
    pub(crate) response: Option<(Instant, String)>,
}

/// The register's value, and the unfinished operations that have taken effect.
type Candidate<'a> = (&'a str, BTreeSet<usize>);

impl Operation {
    /// Returns the next value, unless the operation cannot have seen this one.
    fn after<'a>(&'a self, value: &'a str) -> Option<&'a str> {
        let writes = self.expected.as_ref().is_none_or(|expected| expected == value);
        let fits = self.response.as_ref().is_none_or(|(_, seen)| seen == value);
        fits.then(|| self.written.as_deref().filter(|_| writes).unwrap_or(value))
    }
}

/// Returns the first operation whose response no order can explain.
pub(crate) fn first_violation(history: &[Operation]) -> Option<&Operation> {
    let seen: BTreeSet<_> =
        history.iter().filter_map(|it| Some(&it.response.as_ref()?.1)).collect();
    // An unknown write that nobody has seen explains nothing: a compare-and-swap expects only values that were seen.
    let matters = |it: &Operation| {
        it.response.is_some() || it.written.as_ref().is_some_and(|value| seen.contains(value))
    };
    let mut events = Vec::new();
    for (id, operation) in history.iter().enumerate().filter(|(_, it)| matters(it)) {
        events.push((operation.began, false, id));
        events.extend(operation.response.as_ref().map(|(at, _)| (*at, true, id)));
    }
    events.sort_unstable();
    let (mut open, mut candidates) =
        (BTreeSet::new(), BTreeSet::<Candidate<'_>>::from([("-", BTreeSet::new())]));
    for (_, is_response, id) in events {
        if !is_response {
            open.insert(id);
            continue;
        }
        let mut unexplored = Vec::from_iter(std::mem::take(&mut candidates));
        while let Some((value, mut done)) = unexplored.pop() {
            if done.remove(&id) {
                candidates.insert((value, done));
                continue;
            }
            for other in open.difference(&done) {
                let with_other = || done.iter().chain([other]).copied().collect();
                unexplored.extend(history[*other].after(value).map(|next| (next, with_other())));
            }
        }
        open.remove(&id);
        if candidates.is_empty() {
            return Some(&history[id]);
        }
    }
    None
}

#[test]
fn the_checker_finds_stale_reads_and_lost_writes() {
    let start = Instant::now();
    let at = |ms| start + std::time::Duration::from_millis(ms);
    let operation = |written: Option<&str>, began, response: Option<(u64, &str)>| Operation {
        expected: None,
        written: written.map(str::to_owned),
        began: at(began),
        response: response.map(|(ms, seen)| (at(ms), seen.to_owned())),
    };
    let write = operation(Some("a"), 0, Some((10, "-")));
    let is_linearizable = |others: &[Operation]| {
        first_violation(&[std::slice::from_ref(&write), others].concat()).is_none()
    };
    assert!(is_linearizable(&[operation(None, 5, Some((20, "-")))]));
    assert!(!is_linearizable(&[operation(None, 11, Some((20, "-")))]));
    assert!(!is_linearizable(&[operation(Some("b"), 5, Some((20, "-")))]));
    assert!(is_linearizable(&[
        operation(Some("b"), 5, None),
        operation(None, 50, Some((60, "b")))
    ]));
    assert!(!is_linearizable(&[
        operation(Some("b"), 70, None),
        operation(None, 50, Some((60, "b")))
    ]));
}
