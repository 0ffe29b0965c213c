//! Scheduled messages and reminders.

use chat::{
    limits::{MENTIONS_MAX, SECOND_US, TEXT_BYTES_MAX},
    scheduled::{AHEAD_US_MAX, Due, ScheduleAction},
};

use crate::draw::Draw;

recipes!(ACTIONS: ScheduleAction, |d|
    6 => Create {
        to: (!d.one_in(3)).then(|| d.target()),
        message: d.maybe(Draw::message),
        thread_only: d.one_in(5),
        text: d.text(TEXT_BYTES_MAX),
        due_us: d.future_us(),
    },
    2 => Update { id: d.scheduled(), text: d.text(TEXT_BYTES_MAX), due_us: d.future_us() },
    1 => Cancel(d.scheduled()),
);

impl Draw<'_> {
    pub(super) fn future_us(&mut self) -> u64 {
        let ahead_us = self.one_of([1, SECOND_US, SECOND_US, AHEAD_US_MAX]);
        self.about(self.now_us + ahead_us)
    }

    fn scheduled(&mut self) -> u64 {
        self.any(self.state.scheduled_by(self.focus.actor).map(|(id, _)| id))
    }

    pub(super) fn due(&mut self) -> Box<Due> {
        let round = self.state.due_scheduled(self.now_us + SECOND_US);
        let due =
            self.any(round.into_iter().filter(|due| self.known.accounts.contains(&due.account)));
        Box::new(Due {
            revision: self.about(due.revision),
            text: self.text(TEXT_BYTES_MAX),
            mentions: self.list(MENTIONS_MAX, Self::mention),
            everyone: self.one_in(8),
            ..due
        })
    }
}
