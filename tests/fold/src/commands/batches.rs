//! Batches of changes to each kind of object, and some that are malformed.

use chat::{
    Registration, SettingChange, TeamAction,
    batch::{PARTS_MAX, Part},
    limits::TEAM_NAME_CHARS_MAX,
};

use super::{Kind, team};
use crate::draw::Draw;

recipes!(SETTINGS: SettingChange, |d|
    12 => Set(d.variant(team::SETTINGS)),
    1 => Name(d.text(TEAM_NAME_CHARS_MAX)),
    1 => Registration(d.one_of([Registration::Open, Registration::Invite])),
    1 => EraseWithin { within_us: d.duration_us() },
    1 => SsoSignup { enabled: d.maybe(|d| d.one_in(2)), group: d.maybe(|d| d.text(8)) },
    1 => CallUrl(d.one_of(["", "https://meet.test/{room}", "{room}"]).into()),
);

recipes!(PARTS: Part, |d|
    1 => Setting(d.variant(SETTINGS)),
    1 => Team(d.variant(team::ACTIONS)),
    1 => UserGroup(d.user_group(), d.variant(team::USER_GROUPS)),
);

const USER: [Kind; 4] = [
    "TeamAction::RenameUser",
    "TeamAction::SetRole",
    "TeamAction::SetGuestEnd",
    "TeamAction::Suspend",
];

impl Draw<'_> {
    pub(super) fn batch(&mut self) -> Vec<Part> {
        let (outer, count) = (self.kinds.len(), self.one_of([1, 2, 2, 2, 3, 4, PARTS_MAX]));
        let parts = match self.rng.u8(..8) {
            0 | 1 => (0..count).map(|_| Part::Setting(self.variant(SETTINGS))).collect(),
            2 => (0..count).map(|_| self.team_part(USER)).collect(),
            3 => {
                let name = self.user_group();
                (0..count)
                    .map(|_| Part::UserGroup(name.clone(), self.variant(team::USER_GROUPS)))
                    .collect()
            }
            4 => self.channel_parts(),
            5 => vec![
                self.team_part(["TeamAction::SetProfile"]),
                self.team_part(["TeamAction::SetAbout"]),
            ],
            6 => (0..count).map(|_| self.team_part(["TeamAction::SetPreference"])).collect(),
            _ => (1..count.min(4)).map(|_| self.variant(PARTS)).collect(),
        };
        // A batch's outcome does not show that its parts were tested as commands.
        self.kinds.truncate(outer);
        parts
    }

    fn team_part<const N: usize>(&mut self, kinds: [Kind; N]) -> Part {
        self.path = vec![self.one_of(kinds)];
        Part::Team(self.variant(team::ACTIONS))
    }

    fn channel_parts(&mut self) -> Vec<Part> {
        let first = self.team_part(["TeamAction::SetChannel", "TeamAction::SetTitledChannel"]);
        let Part::Team(
            TeamAction::SetChannel(change) | TeamAction::SetTitledChannel { change, .. },
        ) = &first
        else {
            unreachable!("the part is of one of these kinds")
        };
        let channel = change.name.as_ref().unwrap_or(&change.channel).clone();
        vec![first, Part::Team(TeamAction::SetAnnouncement { channel, enabled: self.one_in(2) })]
    }
}
