//! The names of group DMs, and the pages of the conversation list.

use std::{format, iter, vec::Vec};

use super::{
    access_kit::{must, new_team, open_group},
    kit::create,
    team::{invite, register_by},
};
use crate::ConversationId;

#[test]
fn a_group_gets_a_valid_name_whichever_are_taken() {
    for (taken, expected) in [(0, "#group-99"), (2, "#group-99--"), (25, "#group-99-2")] {
        let mut world = new_team();
        for hyphens in 0..taken {
            must(&mut world, "mia", create(&format!("group-99{}", "-".repeat(hyphens))));
        }
        (world.state.applied() + 1..99).for_each(|index| world.state.skip(index));
        must(&mut world, "mia", open_group(["max", "anna"]));
        assert_eq!(world.state.label(world.id("mia"), ConversationId(99)).unwrap(), expected);
        assert_eq!(world.log.last().unwrap().kind(), "Team::OpenGroup");
    }
}

#[test]
fn no_page_ends_among_the_channels_of_one_invite() {
    let (mut world, channels) = (new_team(), ["a", "b", "c"]);
    for name in channels {
        must(&mut world, "adam", create(name));
    }
    must(&mut world, "adam", invite(1, 1, &channels));
    register_by(&mut world, "new", 1).unwrap();
    world.send("adam", "@new", "welcome").unwrap();
    let page = |before| world.state.inbox(world.id("new"), before, 2).unwrap();
    let pages = iter::successors(Some(page(None)), |last| Some(page(Some(last.next?))));
    assert_eq!(pages.map(|page| page.items.len()).collect::<Vec<_>>(), [1, 3]);
}
