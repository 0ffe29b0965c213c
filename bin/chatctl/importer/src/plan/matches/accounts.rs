//! Matches users with accounts: by their messages first, then by their email addresses, and last by their names.

use std::collections::{BTreeMap, BTreeSet};

use chat::import::Earlier;

use super::{Context, conversations, holders, pairing::Pairing};
use crate::{error::ImportError, model::ConversationIndex, source_key};

/// The author of an account's imported messages, according to the export.
#[derive(Clone, Copy, Default, Eq, PartialEq)]
enum Author {
    /// The export has none of them.
    #[default]
    Unknown,
    ThisUser,
    /// This user wrote some, and another user the rest.
    Several,
    OtherUser,
}

/// The email address that is recorded for an account, compared with a user's.
#[derive(Clone, Copy, Default, Eq, PartialEq)]
enum Address {
    /// One of them has none.
    #[default]
    Unknown,
    Same,
    Different,
    /// Another user of the export has it.
    OtherUser,
}

#[derive(Default)]
struct Evidence {
    author: Author,
    address: Address,
    has_name: bool,
    is_bot: bool,
    /// A reason to distrust the name.
    objection: Option<&'static str>,
}

impl Evidence {
    const fn reason(&self) -> &'static str {
        match (self.author, self.address, self.objection) {
            (Author::Several, ..) => "that account has messages of this user and of another one",
            (Author::OtherUser, ..) => {
                "the name or email address is the same, but another user wrote its messages"
            }
            (Author::ThisUser, Address::OtherUser, _) => {
                "this user wrote its messages, but another one has its email address"
            }
            (Author::ThisUser, ..) => "this user wrote its messages",
            (_, Address::Same, _) => "the email address is the same",
            _ if !self.has_name => {
                "its user is not in the export, and this one has its display name or its private conversations"
            }
            (_, Address::Different | Address::OtherUser, _) => {
                "the name is the same, but the email address is not"
            }
            (.., Some(objection)) => objection,
            _ => "the name is the same",
        }
    }
}

/// Returns the account of each user. A user for whom `matters` holds must not stay undecided.
pub(super) fn find<'a>(
    context: &Context<'a>,
    matters: impl Fn(usize) -> bool,
) -> Result<Vec<Option<&'a Earlier>>, ImportError> {
    let (users, olds) = (&context.roster.accounts, &context.accounts);
    let names = holders(olds, |key| Some(source_key::name(key)));
    let named = (users.iter().enumerate())
        .filter_map(|(new, user)| Some((new, *names.get(&source_key::name(&user.key))?)));
    let has_ids = !context.roster.keys_are_names;
    let decisions = users.iter().map(|it| &it.decision).collect();
    let mut pairing = Pairing::<Evidence>::new(olds, decisions, named.clone().filter(|_| has_ids));
    // An account with a real source id is never matched by anything else.
    let uncertain: Vec<_> =
        (0..olds.len()).filter(|at| !has_ids || olds[*at].source.is_none()).collect();

    let by_id: BTreeMap<_, _> = olds.iter().enumerate().map(|(at, old)| (old.id, at)).collect();
    let guessed =
        context.guesses.accounts.iter().filter_map(|(new, id)| Some((*new, *by_id.get(id)?)));
    for (new, old) in named.chain(guessed) {
        pairing.note(new, old, |it| it.has_name = true);
    }
    let (addresses, mut addressed) = (holders(olds, source_key::address), BTreeSet::new());
    for (new, user) in users.iter().enumerate() {
        if let Some(&old) = user.address.and_then(|it| addresses.get(&it)) {
            pairing.note(new, old, |it| it.address = Address::Same);
            addressed.insert(old);
        }
    }
    let authors: Vec<_> = olds.iter().map(|old| context.timeline.authors(old)).collect();
    for &old in &uncertain {
        authors[old].iter().flatten().for_each(|new| pairing.note(*new, old, |_| ()));
    }
    let successors = conversations::successors(context);
    pairing.review(|new, old, evidence| {
        evidence.author = author(&authors[old], new);
        evidence.is_bot = users[new].is_bot;
        evidence.objection = objection(context, &successors, new, olds[old]);
        let recorded = olds[old].source.and_then(|it| source_key::address(&it.key));
        if evidence.address != Address::Same && addressed.contains(&old) {
            evidence.address = Address::OtherUser;
        } else if recorded.zip(users[new].address).is_some_and(|(one, other)| one != other) {
            evidence.address = Address::Different;
        }
        true
    });
    decide(&mut pairing);

    let open: Vec<_> = (0..users.len()).filter(|new| pairing.is_open(*new)).collect();
    // The mapping may have been written when this name was somebody else's.
    for &new in open.iter().filter(|new| !has_ids && users[**new].merge == Some(true)) {
        let name = format!("@{}", users[new].name);
        if olds.iter().position(|it| it.name == name).is_some_and(|old| !pairing.is_free(old)) {
            pairing.refuse(
                new,
                format!("is merged with {name:?}, which another user continues: remove `merge`"),
            );
        }
    }
    // A user who never wrote may have changed everything that identifies them.
    let missing: Vec<_> = uncertain.into_iter().filter(|old| pairing.is_free(*old)).collect();
    for old in missing.into_iter().filter(|old| authors[*old].is_empty()) {
        for &new in open.iter().filter(|new| resembles(context, &successors, **new, olds[old])) {
            pairing.note(new, old, |_| ());
        }
    }
    let found = pairing.finish(matters, Evidence::reason)?;
    Ok(found.into_iter().map(|old| Some(olds[old?])).collect())
}

fn decide(pairing: &mut Pairing<'_, Evidence>) {
    let wrote = |it: &Evidence| it.author == Author::ThisUser;
    let wrote_any = |it: &Evidence| matches!(it.author, Author::ThisUser | Author::Several);
    let has_address = |it: &Evidence| it.author == Author::Unknown && it.address == Address::Same;
    pairing.accept(|it| wrote(it) && it.address == Address::Same, |_| false);
    pairing.accept(|it| wrote(it) && it.has_name, |_| false);
    // The posts of a webhook can belong to its creator in one export, and to a bot in the next.
    pairing.accept(|it| wrote(it) && it.address != Address::OtherUser && !it.is_bot, wrote_any);
    pairing.accept(has_address, wrote_any);
    pairing.accept(
        |it| {
            let is_alone = it.author == Author::Unknown && it.address == Address::Unknown;
            it.has_name && is_alone && it.objection.is_none()
        },
        |_| true,
    );
}

/// Two users can write at the same time, so each message has a set of possible authors.
fn author(messages: &[BTreeSet<usize>], user: usize) -> Author {
    let wrote_all = |user: &usize| messages.iter().all(|authors| authors.contains(user));
    if messages.is_empty() {
        Author::Unknown
    } else if wrote_all(&user) {
        Author::ThisUser
    } else if messages.iter().any(|it| it.contains(&user)) && !messages[0].iter().any(wrote_all) {
        Author::Several
    } else {
        Author::OtherUser
    }
}

/// The export's conversations that may continue each earlier one, by its id.
type Successors = BTreeMap<u64, BTreeSet<ConversationIndex>>;

/// For each private conversation of an account that the export still has, whether the user is a member of it.
fn memberships(
    context: &Context<'_>,
    successors: &Successors,
    user: usize,
    old: &Earlier,
) -> Vec<bool> {
    let private = old.evidence.iter().flat_map(|it| &it.private_conversations);
    let has_user = |at: &usize| context.roster.conversations[*at].members.contains(&user);
    private.filter_map(|id| Some(successors.get(&id.0)?.iter().any(has_user))).collect()
}

fn objection(
    context: &Context<'_>,
    successors: &Successors,
    user: usize,
    old: &Earlier,
) -> Option<&'static str> {
    let Some(evidence) = &old.evidence else {
        return Some(
            "the name is the same, but the nodes are too old to confirm it; upgrade them first",
        );
    };
    let names = [&evidence.display_name, &context.roster.accounts[user].display_name];
    if memberships(context, successors, user, old).contains(&false) {
        Some("the name is the same, but this user is not in all of its private conversations")
    } else if names[0] != names[1] && names.iter().all(|it| !it.is_empty()) {
        Some("the name is the same, but the display name is not")
    } else {
        None
    }
}

fn resembles(context: &Context<'_>, successors: &Successors, user: usize, old: &Earlier) -> bool {
    let display_name = &context.roster.accounts[user].display_name;
    let memberships = memberships(context, successors, user, old);
    (!display_name.is_empty()
        && old.evidence.as_ref().is_some_and(|it| it.display_name == *display_name))
        || (!memberships.is_empty() && !memberships.contains(&false))
}
