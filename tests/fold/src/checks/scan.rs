//! A scan, which search uses, visits exactly the messages that history pagination shows, newest first.

use chat::{AccountId, MessageFilter, MessageMeta, Rejection, ScannedMessage, State, Target};
use fastrand::Rng;

use super::queries::whole_history;
use crate::focus::{self, Known};

/// Compares a scan with a random filter.
pub(crate) fn scan(state: &State, known: &Known, reader: AccountId, rng: &mut Rng) {
    let readable = known.conversations.iter().filter(|id| state.reads(reader, **id));
    let mut shown: Vec<_> = readable.flat_map(|id| whole_history(state, reader, *id)).collect();
    shown.sort_unstable_by_key(|it| std::cmp::Reverse(it.id));

    let author = rng.bool().then(|| focus::pick(rng, &known.accounts, |_| true));
    let conversation = rng.bool().then(|| focus::pick(rng, &known.conversations, |_| true));
    let to = conversation.and_then(|id| Target::parse(&state.label(reader, id)?).ok());
    let [from_us, until_us] = [0, u64::MAX].map(|unlimited_us| {
        shown.get(rng.usize(..=2 * shown.len())).map_or(unlimited_us, |it| it.time_us)
    });
    let name = author.and_then(|id| state.name(id));
    let filter = MessageFilter { to, author: name, from_us, until_us, ..MessageFilter::default() };
    let (entries, every) = (rng.u64(1..60), rng.u64(1..5));

    let only_in = filter.to.as_ref().map(|to| state.resolve(reader, to)).transpose();
    let found = match scanned(state, reader, &filter, (entries, every)) {
        Ok(found) => found,
        Err(Rejection::NoSuchUser) => return,
        Err(rejection) => return assert_eq!(only_in, Err(rejection), "{filter:?}"),
    };
    let only_in = only_in.expect("the scan has accepted the conversation");
    let matching = shown.into_iter().filter(|it| {
        only_in.is_none_or(|id| Some(it.conversation) == id)
            && author.is_none_or(|id| it.author == id)
            && (from_us..until_us).contains(&it.time_us)
    });
    let expected = matching.filter_map(|MessageMeta { id, conversation, seq, body, .. }| {
        Some(ScannedMessage { id, conversation, seq, body: body.filter(|it| it % every == 0)? })
    });
    assert_eq!(found, expected.collect::<Vec<_>>(), "the scan of account {reader}: {filter:?}");
}

/// Collects a scan in steps of `entries`, and accepts only every `every`th index. Restarts from the cursor after three
/// steps.
fn scanned(
    state: &State,
    reader: AccountId,
    filter: &MessageFilter,
    (entries, every): (u64, u64),
) -> Result<Vec<ScannedMessage>, Rejection> {
    let (mut found, mut before) = (Vec::new(), None);
    loop {
        let mut scan = state.scan(reader, filter, before)?;
        for _ in 0..3 {
            let Some(step) = scan.step(entries, |mut it| it.any(|at| at % every == 0)) else {
                return Ok(found);
            };
            found.extend(step);
        }
        before = scan.next();
        if before.is_none() {
            return Ok(found);
        }
    }
}
