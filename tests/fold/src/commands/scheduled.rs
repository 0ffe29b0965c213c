//! Scheduled messages and reminders.

use chat::{
    limits::{MENTIONS_MAX, SECOND_US, TEXT_BYTES_MAX},
    scheduled::{AHEAD_US_MAX, Due, Every, Repeat, RepeatDue, ScheduleAction, ZONE_BYTES_MAX},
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
    4 => CreateRepeating {
        message: d.maybe(Draw::message),
        text: d.text(TEXT_BYTES_MAX),
        due_us: d.future_us(),
        repeat: d.repeat(),
    },
    2 => UpdateRepeating {
        id: d.scheduled(),
        text: d.text(TEXT_BYTES_MAX),
        due_us: d.future_us(),
        repeat: d.maybe(Draw::repeat),
    },
    2 => SendNow(d.scheduled()),
    6 => CreateRepeatingMessage {
        to: d.target(),
        message: d.one_in(5).then(|| d.message()),
        thread_only: d.one_in(8),
        text: d.text(TEXT_BYTES_MAX),
        due_us: d.future_us(),
        repeat: d.repeat(),
    },
);

impl Draw<'_> {
    pub(super) fn future_us(&mut self) -> u64 {
        let ahead_us = self.one_of([1, SECOND_US, SECOND_US, AHEAD_US_MAX]);
        self.about(self.now_us + ahead_us)
    }

    fn scheduled(&mut self) -> u64 {
        self.any(self.state.scheduled_by(self.focus.actor).map(|(id, _)| id))
    }

    /// A repeating message in the focused channel.
    pub(super) fn repeating(&mut self) -> u64 {
        let label = self.state.label(self.focus.actor, self.focus.conversation).unwrap_or_default();
        let listed = self.state.repeating_in(self.focus.actor, label.trim_start_matches('#'), 0, 9);
        self.any(listed.unwrap_or_default().iter().map(|it| it.id))
    }

    fn repeat(&mut self) -> Repeat {
        let zone = "Z".repeat(self.one_of([1, 1, 1, ZONE_BYTES_MAX, 0, ZONE_BYTES_MAX + 1]));
        Repeat { every: self.one_of([Every::Day, Every::Weekday, Every::Week]), zone }
    }

    pub(super) fn repeat_due(&mut self) -> RepeatDue {
        let round = self.state.due_scheduled(self.now_us + SECOND_US);
        let repeating =
            round.into_iter().filter(|due| self.state.repeat_of(due.account, due.id).is_some());
        let Due { account, id, revision, .. } = self.any(repeating);
        RepeatDue { account, id, revision, next_us: self.future_us() }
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
