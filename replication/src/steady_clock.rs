//! A wall clock that ignores brief jumps.
//!
//! Wall clocks are set by time services, by hand, or after a suspend. Log time derives from them and never goes
//! back, so a clock that is two days ahead for three seconds would spoil it for two days. Comparison with a
//! monotonic clock reveals such a jump. The jump is accepted only once it has lasted; until then this clock keeps
//! its old offset.

use election::Micros;

use crate::core::timestamp::offset;

/// Clocks that differ by less agree. Smaller steps are followed immediately: time services make them, and they are
/// harmless.
pub const CLOCK_TOLERANCE_US: u64 = 10_000_000;
/// A jump that lasts this long is accepted as a correction.
const JUMP_ACCEPTED_AFTER: Micros = Micros::from_millis(30_000);
/// Two clocks drift apart by less than one part in this many.
const DRIFT: u64 = 8;

/// Filters jumps out of a sequence of wall clock readings.
#[derive(Clone, Copy, Debug, Default)]
pub struct SteadyClock {
    accepted: Option<Reading>,
    /// The time of a pending jump, and the latest reading since.
    jump: Option<(Micros, Reading)>,
}

/// The wall clock's offset from the monotonic clock, and the time of the reading.
#[derive(Clone, Copy, Debug)]
struct Reading {
    ahead_us: i64,
    at: Micros,
}

impl SteadyClock {
    /// Returns the filtered time, given the monotonic clock `steady` and the wall clock `wall`.
    pub fn read(&mut self, steady: Micros, wall: Micros) -> Micros {
        let reading = Reading { ahead_us: offset(wall, steady), at: steady };
        let accepted = match self.accepted {
            Some(before) if !reading.continues(before) => {
                let jump = self.jump.filter(|(_, jump)| reading.continues(*jump));
                let since = jump.map_or(steady, |(since, _)| since);
                self.jump = Some((since, reading));
                if steady.since(since) < JUMP_ACCEPTED_AFTER { before } else { reading }
            }
            Some(_) | None => reading,
        };
        if accepted.at == steady {
            self.jump = None;
        }
        self.accepted = Some(accepted);
        Micros(steady.0.saturating_add_signed(accepted.ahead_us))
    }

    /// The size of a jump that is currently being ignored, in microseconds.
    #[must_use]
    pub fn jump_us(&self) -> Option<i64> {
        let (accepted, (_, jump)) = (self.accepted?, self.jump?);
        Some(jump.ahead_us.saturating_sub(accepted.ahead_us))
    }
}

impl Reading {
    fn continues(self, before: Self) -> bool {
        let drift_us = self.at.since(before.at).0 / DRIFT;
        self.ahead_us.abs_diff(before.ahead_us) <= CLOCK_TOLERANCE_US + drift_us
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_US: u64 = 1_000_000;
    const DAY_US: u64 = 86_400 * SECOND_US;
    const START_US: u64 = 20_000 * DAY_US;

    /// The filtered clock's error in each second, for a wall clock that is ahead by these numbers of seconds.
    fn errors_s(ahead_s: impl IntoIterator<Item = i64>) -> Vec<i64> {
        let mut clock = SteadyClock::default();
        let read = |(second, ahead_s): (u64, i64)| {
            let right_us = START_US + second * SECOND_US;
            let wall = Micros(right_us.saturating_add_signed(ahead_s * 1_000_000));
            let accepted = clock.read(Micros(second * SECOND_US), wall);
            offset(accepted, Micros(right_us)) / 1_000_000
        };
        (0..).zip(ahead_s).map(read).collect()
    }

    #[test]
    fn brief_jump_is_ignored() {
        for days in [2, -2] {
            let two_days = days * 86_400;
            let leap = [vec![0; 5], vec![two_days; 3], vec![0; 5]].concat();
            assert_eq!(errors_s(leap), [0; 13]);
            // Repeated jumps to different times are ignored too.
            let wild = (0..200).map(|second| second % 7 * two_days);
            assert_eq!(errors_s(wild), [0; 200]);
        }
    }

    #[test]
    fn permanent_change_is_followed_within_a_minute() {
        for ahead_s in [86_400, -86_400] {
            let reading = errors_s([vec![ahead_s; 5], vec![0; 60]].concat());
            assert_eq!(reading[..5], [ahead_s; 5], "the first reading counts");
            assert_eq!(reading[5..35], [ahead_s; 30]);
            assert_eq!(reading[35..], [0; 30]);
        }
    }

    #[test]
    fn small_steps_and_drift_are_followed_at_once() {
        let steps = [0, 9, 0, -9, 0, 3, 6, 9, 12, 15];
        assert_eq!(errors_s(steps), steps);
        let mut clock = SteadyClock::default();
        for second in [0, 1, 1_000, 100_000] {
            let wall = Micros(START_US + second * 1_100_000);
            assert_eq!(clock.read(Micros(second * SECOND_US), wall), wall);
        }
    }

    #[test]
    fn jump_is_reported_while_it_is_ignored() {
        let mut clock = SteadyClock::default();
        let mut read = |second: u64, ahead_us: u64| {
            clock.read(Micros(second * SECOND_US), Micros(START_US + ahead_us));
            clock.jump_us()
        };
        assert_eq!(read(0, 0), None);
        assert!(read(1, DAY_US).is_some_and(|us| us.unsigned_abs().abs_diff(DAY_US) <= SECOND_US));
        assert_eq!(read(2, 2 * SECOND_US), None);
        read(3, DAY_US);
        assert_eq!(read(33, DAY_US + 30 * SECOND_US), None);
    }
}
