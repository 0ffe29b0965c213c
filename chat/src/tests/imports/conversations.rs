//! Imported conversations: names, replacing channels, direct conversations, members and limits.

use std::{format, vec, vec::Vec};

use super::{PAST_US, assert_round_trips, importing, new_account, new_conversation, reactions};
use crate::{
    AccountId, ChannelView, ConversationId, Event, Rejection, SetChannel,
    import::{
        ConversationKind::{Direct, Group, Private, Public},
        IMPORTED_CONVERSATIONS_MAX, NAME_SUFFIX_MAX, NewAccount, NewConversation, NewMessage,
        STEP_ACCOUNTS_MAX, Step, checkpoint,
    },
    limits::{
        CHANNELS_MAX, CONVERSATIONS_PER_ACCOUNT_MAX, GROUP_MAX, MEMBERS_MAX, TOPIC_BYTES_MAX,
    },
    name::Name,
    tests::{
        access_kit::{delete_account, delete_channel, leave, message_id, must},
        files::upload_file,
        kit::{World, create, join},
        team::{change, create_private, is_default},
    },
};

fn channel(world: &World, name: &str) -> ChannelView {
    world.state.channel(world.id("mia"), name).unwrap()
}

fn replacing(name: &str, members: &[AccountId]) -> NewConversation {
    NewConversation {
        replace: true,
        topic: "news".into(),
        ..new_conversation(Public, name, members)
    }
}

fn many_accounts(world: &mut World, count: usize) -> Vec<AccountId> {
    let step = |number| Step::Account(new_account(&format!("user{number}")));
    (0..count).map(|number| AccountId(world.bulk_step(step(number)))).collect()
}

#[test]
fn a_channel_keeps_its_properties_and_gets_a_free_name() {
    let mut world = importing();
    must(&mut world, "max", create_private("ops"));
    let mia = [world.id("mia")];
    let new = NewConversation { archived: true, ..replacing("ops", &mia) };
    let (id, name) = world.import_conversation(new);
    assert_eq!(name.as_deref(), Some("ops-2"), "a private channel is never replaced");
    let view = channel(&world, "ops-2");
    assert_eq!((view.topic.as_str(), view.created_us, view.members), ("news", PAST_US, 1));
    assert!(view.archived && !view.private);
    world.import_plain(id, "mia");

    // A resumed import converts links to the name that the step returned.
    must(
        &mut world,
        "olga",
        change("ops-2", SetChannel { name: Some("x".into()), ..SetChannel::default() }),
    );
    assert_eq!(world.state.imported_conversations(world.id("olga"), 0, 9), Ok(vec![(id, name)]));

    world.import_conversation(NewConversation { created_us: u64::MAX, ..replacing("new", &mia) });
    assert_eq!(channel(&world, "new").created_us, world.state.time_us());
    let (_, name) = world.import_conversation(replacing("new", &mia));
    assert_eq!(name.as_deref(), Some("new-2"), "nor is a locked one");
}

#[test]
fn a_channel_with_messages_is_renamed_and_passes_on_its_members_and_default_role() {
    let mut world = importing();
    for action in [create("general"), is_default("general"), create("general-old")] {
        must(&mut world, "olga", action);
    }
    must(&mut world, "mia", join("general"));
    let old = channel(&world, "general").id;
    let test = message_id(world.send("mia", "#general", "test"));
    let command = world.log.last().cloned();

    let step = world.next_step(Step::Conversation(replacing("general", &[world.id("max")])));
    let event = world.submit(step).event;
    assert_eq!(event, Some(Event::Channel { index: world.state.applied(), conversation: old }));
    let (renamed, new) = (channel(&world, "general-old-2"), channel(&world, "general"));
    assert_eq!((renamed.id, renamed.is_default, renamed.members), (old, false, 2));
    assert_eq!((new.is_default, new.members, new.last_seq), (true, 3, 0));
    let meta = world.state.message(world.id("mia"), test).unwrap();
    assert!(world.state.view(world.id("mia"), &meta, command.as_ref()).is_some());
    world.send("mia", "#general-old-2", "still open").unwrap();

    world.import_plain(new.id, "max");
    world.register("newcomer").outcome.unwrap();
    world.import_plain(new.id, "max");
    world.step(Step::Finish).unwrap();
    assert!(world.state.is_member(world.id("newcomer"), new.id));
    assert_eq!(world.state.unread(world.id("newcomer")), 0);
}

#[test]
fn an_empty_channel_is_reused_only_on_request() {
    let mut world = importing();
    must(&mut world, "mia", create("general"));
    must(
        &mut world,
        "mia",
        change("general", SetChannel { archived: Some(true), ..SetChannel::default() }),
    );
    let (general, max) = (channel(&world, "general").id, [world.id("max")]);
    assert_ne!(world.import_conversation(new_conversation(Public, "general", &max)).0, general);
    assert_ne!(
        world
            .import_conversation(NewConversation { kind: Private, ..replacing("general", &max) })
            .0,
        general
    );
    assert_eq!(world.import_conversation(replacing("general", &max)).0, general);
    let view = channel(&world, "general");
    assert_eq!((view.topic.as_str(), view.created_us, view.members), ("news", PAST_US, 2));
    assert!(!view.archived && world.state.is_locked(general));
}

#[test]
fn a_direct_conversation_becomes_a_private_channel_if_the_pair_has_messages() {
    let mut world = importing();
    world.send("mia", "@max", "hello").unwrap();
    must(&mut world, "anna", delete_account());
    let [mia, max, adam, anna] = ["mia", "max", "adam", "anna"].map(|name| world.id(name));
    let mut import =
        |members: &[AccountId]| world.import_conversation(new_conversation(Direct, "dm", members));
    let (pair, own) = (import(&[adam, mia]), import(&[mia]));
    assert_eq!((&pair.1, &own.1), (&None, &None));
    for (members, name) in [([mia, max], "dm"), ([mia, adam], "dm-2"), ([mia, anna], "dm-3")] {
        assert_eq!(import(&members).1.as_deref(), Some(name));
    }
    assert_eq!(
        [adam, mia].map(|other| world.state.direct(mia, other)),
        [Some(pair.0), Some(own.0)]
    );
    assert!(channel(&world, "dm").private);
    world.send("mia", "@max", "still open").unwrap();

    let outsider = Step::Message(world.next_message(pair.0, max));
    for step in [outsider, Step::Members { conversation: pair.0, accounts: vec![max] }] {
        assert_eq!(world.step(step), Err(Rejection::ImportStepInvalid));
    }
    // An empty one is reused, such as that of an abandoned import.
    world.step(Step::Unlock { conversation: pair.0 }).unwrap();
    assert_eq!(world.import_with(Direct, "dm", &["mia", "adam"]), pair.0);
}

#[test]
fn a_group_of_the_wrong_size_becomes_a_private_channel() {
    let mut world = importing();
    let people = many_accounts(&mut world, GROUP_MAX + 1);
    for (size, is_group) in [(2, false), (3, true), (GROUP_MAX, true), (GROUP_MAX + 1, false)] {
        let (id, _) = world.import_conversation(new_conversation(Group, "group", &people[..size]));
        let conversation = world.state.conversation_known(id);
        assert_eq!((conversation.is_group(), conversation.is_private_channel()), (is_group, true));
    }
}

#[test]
fn invalid_conversations_and_members_are_rejected() {
    let mut world = importing();
    let (mia, unknown) = (world.id("mia"), AccountId(999));
    let topic = "x".repeat(TOPIC_BYTES_MAX + 1);
    world.step(Step::Conversation(NewConversation { topic, ..replacing("ops", &[]) })).unwrap_err();
    for (new, rejection) in [
        (replacing("Ops", &[]), Rejection::NameInvalid),
        (replacing("ops", &[mia, unknown]), Rejection::NoSuchUser),
        (replacing("ops", &vec![mia; STEP_ACCOUNTS_MAX + 1]), Rejection::ImportStepInvalid),
        (new_conversation(Direct, "dm", &[]), Rejection::ImportStepInvalid),
        (new_conversation(Direct, "dm", &[mia; 3]), Rejection::ImportStepInvalid),
    ] {
        assert_eq!(world.step(Step::Conversation(new)), Err(rejection));
    }
    let (conversation, _) =
        world.import_conversation(replacing("ops", &vec![mia; STEP_ACCOUNTS_MAX]));
    for (accounts, rejection) in [
        (vec![world.id("max"), unknown], Rejection::NoSuchUser),
        (vec![mia; STEP_ACCOUNTS_MAX + 1], Rejection::ImportStepInvalid),
    ] {
        assert_eq!(world.step(Step::Members { conversation, accounts }), Err(rejection));
    }
}

#[test]
fn steps_cannot_touch_a_conversation_that_is_not_locked() {
    let mut world = importing();
    must(&mut world, "mia", create_private("secret"));
    let unlocked = world.import_with(Public, "ops", &["mia"]);
    world.import_plain(unlocked, "mia");
    world.step(Step::Unlock { conversation: unlocked }).unwrap();
    let olga = world.id("olga");
    for conversation in [channel(&world, "secret").id, unlocked] {
        for step in [
            Step::Members { conversation, accounts: vec![olga] },
            Step::Message(world.next_message(conversation, olga)),
            reactions(conversation, 1, ":a:", &[olga]),
        ] {
            assert_eq!(world.step(step), Err(Rejection::ImportStepInvalid));
        }
    }
    world.send("olga", "@mia", "unread").unwrap();
    world
        .step(Step::Unlock { conversation: world.state.direct(olga, world.id("mia")).unwrap() })
        .unwrap();
    assert_eq!(world.state.unread(world.id("mia")), 1);
}

#[test]
fn a_bot_joins_a_private_channel_only_with_its_manager() {
    let mut world = importing();
    let (bot, _) = world.import_account(NewAccount { is_bot: true, ..new_account("deploy") });
    let [olga, mia] = ["olga", "mia"].map(|name| world.id(name));
    for (kind, person, joins) in [(Public, mia, true), (Private, olga, true), (Private, mia, false)]
    {
        let (id, _) = world.import_conversation(new_conversation(kind, "ops", &[bot, person]));
        assert_eq!(world.state.is_member(bot, id), joins);
        assert_eq!(world.import_status().skipped_other, u64::from(!joins));
    }
}

#[test]
fn steps_for_a_conversation_that_nobody_can_read_are_counted_and_erased() {
    type Case = fn(&mut World) -> ConversationId;
    let cases: [Case; 4] = [
        |world| world.import_with(Private, "ops", &[]),
        |world| {
            let id = world.import_with(Public, "ops", &["mia"]);
            world.import_plain(id, "mia");
            must(world, "olga", delete_channel("ops"));
            id
        },
        |world| {
            let id = world.import_with(Private, "ops", &["mia"]);
            must(world, "mia", leave("ops"));
            id
        },
        |world| {
            let id = world.import_with(Direct, "dm", &["mia", "max"]);
            for name in ["mia", "max"] {
                must(world, name, delete_account());
            }
            id
        },
    ];
    for case in cases {
        let mut world = importing();
        let (conversation, mia) = (case(&mut world), world.id("mia"));
        world.take_erasure();
        world.import_plain(conversation, "mia");
        assert!(world.take_erasure());
        let files = vec![upload_file(&mut world, "olga", 3)];
        world.import_message(NewMessage { files, ..world.next_message(conversation, mia) });
        assert_eq!(world.state.live().count(), 0);
        world.step(reactions(conversation, 1, ":a:", &[mia])).unwrap();
        world.step(Step::Members { conversation, accounts: vec![mia] }).unwrap();
        world.step(Step::Unlock { conversation }).unwrap();
        let status = world.import_status();
        assert_eq!((status.skipped_messages, status.skipped_other), (2, 2));
        world.step(Step::Finish).unwrap();
    }
}

#[test]
fn members_beyond_a_full_channel_are_counted() {
    let mut world = importing();
    let people = many_accounts(&mut world, MEMBERS_MAX + 1);
    let conversation = ConversationId(world.bulk_step(Step::Conversation(replacing("all", &[]))));
    for accounts in people.chunks(STEP_ACCOUNTS_MAX) {
        world.bulk_step(Step::Members { conversation, accounts: accounts.into() });
    }
    assert_eq!(world.state.conversation_known(conversation).members.len(), MEMBERS_MAX);
    assert_eq!(world.import_status().skipped_other, 1);
}

#[test]
fn a_person_at_the_conversation_limit_is_left_out_and_counted() {
    let mut world = importing();
    must(&mut world, "mia", create("general"));
    world.send("mia", "#general", "test").unwrap();
    let [mia, max] = ["mia", "max"].map(|name| world.id(name));
    for number in 1..CONVERSATIONS_PER_ACCOUNT_MAX {
        world.bulk_step(Step::Conversation(replacing(&format!("c{number}"), &[mia])));
    }
    assert_eq!(world.import_status().skipped_other, 0);
    for new in [new_conversation(Direct, "dm", &[mia, max]), replacing("general", &[max])] {
        let id = ConversationId(world.bulk_step(Step::Conversation(new)));
        assert_eq!([mia, max].map(|it| world.state.is_member(it, id)), [false, true]);
    }
    assert_eq!(world.import_status().skipped_other, 2);
}

#[test]
fn a_replacement_without_a_free_name_changes_nothing() {
    let mut world = importing();
    must(&mut world, "mia", create("general"));
    world.send("mia", "#general", "test").unwrap();
    must(&mut world, "mia", create("general-old"));
    for number in 2..=NAME_SUFFIX_MAX {
        must(&mut world, "mia", create(&format!("general-old-{number}")));
    }
    for name in ["general", "general-old"] {
        let new = NewConversation { replace: name == "general", ..replacing(name, &[]) };
        assert_eq!(world.step(Step::Conversation(new)), Err(Rejection::ChannelExists));
    }
    assert_round_trips(&world.state);
}

#[test]
fn channels_and_conversation_steps_are_limited() {
    let step = |name| Step::Conversation(replacing(name, &[]));
    let mut world = importing();
    for number in 1..CHANNELS_MAX {
        world.state.channels.insert(Name::new(&format!("c{number}")), ConversationId(0));
    }
    world.bulk_step(step("last"));
    assert_eq!(world.unchecked_step(step("beyond")), Err(Rejection::TooManyChannels));

    let mut world = importing();
    let deleted = postcard::to_vec(&(ConversationId(0), None::<&str>, false)).unwrap();
    for _ in 1..IMPORTED_CONVERSATIONS_MAX {
        (checkpoint::CONVERSATIONS.load)(&mut world.state, &deleted).unwrap();
    }
    world.bulk_step(step("last"));
    assert_eq!(world.unchecked_step(step("beyond")), Err(Rejection::TooManyChannels));
}
