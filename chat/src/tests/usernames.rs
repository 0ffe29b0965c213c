//! Changing a username: every name keeps meaning its account.

use std::{assert_matches, format, string::String, vec::Vec};

use crate::{
    AccountAction, Action, Event, Rejection, Role, TeamAction,
    accounts::USERNAMES_MAX,
    batch::Part,
    limits::LEVEL_18,
    sso::SsoSignup,
    tests::{
        access_kit::{assert_round_trip, delete_account, message_id, must, raise, restore},
        bots::create_bot,
        guests::closed_team,
        imports::{importing, new_account},
        kit::{World, send},
        sso::{person, sso},
        team::set_role,
    },
    user_groups::UserGroupAction,
};

pub(super) fn rename(user: &str, name: &str) -> Action {
    Action::Team(TeamAction::RenameUser { user: user.into(), name: name.into() })
}

fn try_rename(world: &mut World, user: &str, name: &str) -> Result<(), Rejection> {
    world.act("olga", rename(user, name)).outcome.map(drop)
}

#[test]
fn old_direct_messages_stay_readable_through_a_checkpoint_and_a_restore() {
    let mut world = closed_team();
    let request = world.request();
    let id = message_id(world.act_as(request, "max", send("@mia", "hello")).outcome);
    let command = world.log.last().unwrap().clone();
    must(&mut world, "olga", rename("mia", "maria"));
    must(&mut world, "olga", rename("max", "maxim"));
    assert!(world.act_as(request, "max", send("@mia", "hello")).outcome.unwrap().repeated);
    assert_round_trip(&world.state);
    restore(&mut world);
    let max = world.id("max");
    let meta = world.state.message(max, id).unwrap();
    let view = world.state.view(max, &meta, Some(&command)).unwrap();
    assert_eq!((&*view.conversation, &*view.author), ("@maria", "maxim"));
    assert_eq!(view.content.unwrap().text, "hello");
    for to in ["@mia", "@maria"] {
        let next = message_id(world.send("max", to, "again"));
        assert_eq!(world.state.message(max, next).unwrap().conversation, meta.conversation);
    }
}

#[test]
fn nobody_else_gets_a_former_name_even_after_a_deletion() {
    let mut world = importing();
    raise(&mut world.state, LEVEL_18);
    must(&mut world, "olga", Action::Account(AccountAction::SetSsoSignup(SsoSignup::Everyone)));
    must(&mut world, "olga", rename("mia", "maria"));
    for is_deleted in [false, true] {
        let mut world = world.clone();
        if is_deleted {
            must(&mut world, "mia", delete_account());
        }
        assert_eq!(world.register("mia").outcome, Err(Rejection::NameTaken));
        let group = Action::UserGroup("mia".into(), UserGroupAction::Create(Vec::new()));
        for action in [rename("max", "mia"), create_bot("mia"), group] {
            assert_eq!(world.act("olga", action).outcome, Err(Rejection::NameTaken));
        }
        assert_eq!(sso(&mut world, person(1, "mia")).as_deref(), Ok("mia-2"));
        let (imported, _) = world.import_account(new_account("mia"));
        assert_eq!(world.state.name(imported).as_deref(), Some("mia-3"));
        assert_round_trip(&world.state);
    }
}

#[test]
fn an_account_has_a_limited_number_of_names_and_may_return_to_any() {
    let mut world = closed_team();
    let mia = world.id("mia");
    for number in 1..USERNAMES_MAX {
        try_rename(&mut world, "mia", &format!("mia{number}")).unwrap();
    }
    assert_eq!(try_rename(&mut world, "mia", "another"), Err(Rejection::TooManyNames));
    for name in ["mia3", "mia3", "mia"] {
        try_rename(&mut world, "mia1", name).unwrap();
        assert_eq!(
            (world.state.name(mia).unwrap(), world.state.first_name(mia)),
            (name.into(), Some("mia"))
        );
        assert_eq!(world.state.former_names(mia).count(), USERNAMES_MAX - 1);
        assert_round_trip(&world.state);
    }
}

#[test]
fn admins_rename_themselves_and_nobody_renames_a_bot_or_takes_a_reserved_name() {
    let mut world = closed_team();
    must(&mut world, "adam", rename("adam", "adam2"));
    assert_eq!(world.act("mia", rename("mia", "maria")).outcome, Err(Rejection::NotAllowed));
    must(&mut world, "olga", create_bot("robot"));
    assert_eq!(try_rename(&mut world, "robot", "droid"), Err(Rejection::BotAccount));
    for name in ["here", "robot", "adam"] {
        assert_eq!(try_rename(&mut world, "mia", name), Err(Rejection::NameTaken));
    }
    assert_eq!(try_rename(&mut world, "mia", "Мия"), Err(Rejection::NameInvalid));
}

#[test]
fn only_a_whole_former_name_finds_the_account_and_only_for_those_who_know_it() {
    let mut world = closed_team();
    must(&mut world, "olga", rename("mia", "zoe"));
    must(&mut world, "olga", set_role("max", Role::Guest));
    let found = |reader, pattern| -> Vec<String> {
        let page = world.state.accounts(world.id(reader), pattern, None, 9).unwrap();
        page.items.into_iter().map(|it| it.name).collect()
    };
    assert_eq!(found("adam", "MIA"), ["zoe"]);
    assert!(found("adam", "mi*").is_empty());
    assert!(found("max", "mia").is_empty());
}

#[test]
fn a_batch_announces_its_rename_or_changes_nothing() {
    let mut world = closed_team();
    let batch = |name: &str| {
        let (user, name) = (|| String::from("mia"), name.into());
        let role = TeamAction::SetRole { user: user(), role: Role::Admin };
        Action::Batch([role, TeamAction::RenameUser { user: user(), name }].map(Part::Team).into())
    };
    assert_eq!(world.act("olga", batch("max")).outcome, Err(Rejection::NameTaken));
    assert_eq!(world.state.account_named("mia").unwrap().role, Role::Member);
    assert_matches!(world.act("olga", batch("maria")).event, Some(Event::AccountRenamed { .. }));
}
