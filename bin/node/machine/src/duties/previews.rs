//! Link previews: the leader fetches the links of each queued message, uploads the image, and records the result.
//!
//! A page is fetched once, and again only if the leader changes before the result is in the log. A failed upload costs
//! only the image.

use std::{collections::BTreeMap, time::Duration};

use chat::{
    AccountId, Body, Bytes, ChunkPosition, FileChunk, FileId, ImageFormat, State, SystemAction,
    limits::CHUNK_BYTES_MAX,
    link_previews::{LEADER_SESSION, LinkPreview, PreviewStep, QueuedLinks},
};

use crate::duty::{Duty, Effect, Event, Node, Proposed};

/// Messages whose links are fetched at once, each of another author.
pub const FETCHES_MAX: usize = 8;
/// The messages of one author whose links are fetched in an hour. Further ones get no preview.
pub const FETCHES_PER_HOUR_MAX: usize = 60;
const HOUR: Duration = Duration::from_hours(1);

/// The result for one message.
#[derive(Debug, Default)]
pub struct Fetched {
    /// The previews, including those that the message had before an edit.
    pub previews: Vec<LinkPreview>,
    /// A new image, after the position of its preview.
    pub image: Option<(usize, ImageFormat, Vec<u8>)>,
}

/// The duty.
#[derive(Debug, Default)]
pub struct Previewer {
    jobs: BTreeMap<AccountId, Job>,
    /// The fetches of each author since `hour_start`.
    counts: BTreeMap<AccountId, usize>,
    hour_start: Duration,
}

#[derive(Debug)]
struct Job {
    body: u64,
    fetched: Fetched,
}

impl Duty for Previewer {
    type Request = QueuedLinks;
    type Response = Fetched;

    fn poll_interval(&self) -> Duration {
        Duration::from_millis(250)
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        match event {
            Event::Poll if node.leads() && !node.is_stopping => {
                self.start(node.state, node.monotonic)
            }
            Event::Poll => Vec::new(),
            Event::Sent(queued, fetched) => self
                .jobs
                .get_mut(&queued.author)
                .map(|job| job.begin(fetched))
                .into_iter()
                .collect(),
            Event::Proposed(body, outcome) => {
                self.proceed(node.state, &body, outcome == Proposed::Accepted).into_iter().collect()
            }
        }
    }
}

impl Previewer {
    fn start(&mut self, state: &State, now: Duration) -> Vec<Effect<Self>> {
        if now >= self.hour_start + HOUR {
            (self.hour_start, self.counts) = (now, BTreeMap::new());
        }
        let (mut queue, mut effects) = (state.queued_links().collect::<Vec<_>>(), Vec::new());
        queue.sort_unstable_by_key(|it| it.body);
        for queued in queue {
            if self.jobs.len() >= FETCHES_MAX || self.jobs.contains_key(&queued.author) {
                continue;
            }
            let mut job = Job { body: queued.body, fetched: Fetched::default() };
            let count = self.counts.entry(queued.author).or_default();
            *count += 1;
            effects.push(if *count <= FETCHES_PER_HOUR_MAX {
                Effect::Send(queued)
            } else {
                job.finish()
            });
            self.jobs.insert(queued.author, job);
        }
        effects
    }

    fn proceed(
        &mut self,
        state: &State,
        proposed: &Body,
        is_accepted: bool,
    ) -> Option<Effect<Self>> {
        let (author, file) = if let Body::FileChunk(chunk) = proposed {
            (chunk.account, Some(chunk.file))
        } else if let Body::System(SystemAction::Preview(body, step)) = proposed {
            let author = *self.jobs.iter().find(|(_, job)| job.body == *body)?.0;
            if matches!(step, PreviewStep::Fetched(_)) {
                self.jobs.remove(&author);
                return None;
            }
            (author, state.queued_links().find(|it| it.body == *body).and_then(|it| it.image))
        } else {
            return None;
        };
        let job = self.jobs.get_mut(&author)?;
        let chunk =
            file.filter(|_| is_accepted).and_then(|file| job.next_chunk(state, author, file));
        Some(chunk.map_or_else(|| job.finish(), |chunk| Effect::Propose(Body::FileChunk(chunk))))
    }
}

impl Job {
    fn begin(&mut self, fetched: Fetched) -> Effect<Previewer> {
        self.fetched = fetched;
        let Some((_, format, bytes)) = &self.fetched.image else { return self.finish() };
        let size = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        SystemAction::Preview(self.body, PreviewStep::BeginImage(*format, size)).into()
    }

    fn next_chunk(&mut self, state: &State, account: AccountId, file: FileId) -> Option<FileChunk> {
        let (position, _, image) = self.fetched.image.as_ref()?;
        // The fold ignores an image that stays incomplete.
        self.fetched.previews.get_mut(*position)?.image = Some(file);
        let received = state.file(account, file).ok()?.received;
        let bytes = image.get(usize::try_from(received).ok()?..)?.chunks(CHUNK_BYTES_MAX).next()?;
        Some(FileChunk {
            account,
            session: LEADER_SESSION,
            file,
            position: ChunkPosition::At(received),
            bytes: Bytes(bytes.into()),
        })
    }

    fn finish(&mut self) -> Effect<Previewer> {
        let previews = std::mem::take(&mut self.fetched).previews;
        Effect::Record(SystemAction::Preview(self.body, PreviewStep::Fetched(previews)))
    }
}

#[cfg(test)]
mod tests {
    use chat::{Action, Setting, Target, TeamAction, link_previews::PreviewScope};

    use super::*;
    use crate::duties::test_team::{ANN, BOB, Team};

    fn team() -> Team {
        let mut team = Team::new();
        team.act(ANN, Action::Team(TeamAction::Set(Setting::LinkPreviews(PreviewScope::Public))));
        team
    }

    fn post_link(team: &mut Team, person: usize) {
        let (to, text) = (Target::channel("ops"), "https://a.test/".into());
        team.act(person, Action::Send { to, text, reply_to: None, after_request: None });
    }

    #[test]
    fn one_author_cannot_take_all_fetches() {
        let (mut team, mut duty) = (team(), Previewer::default());
        post_link(&mut team, BOB);
        post_link(&mut team, BOB);
        assert_eq!(duty.start(&team.state, Duration::ZERO).len(), 1);
        for number in 0..FETCHES_MAX {
            let person = team.add_member(&format!("user{number}"));
            post_link(&mut team, person);
        }
        assert_eq!(duty.start(&team.state, Duration::ZERO).len(), FETCHES_MAX - 1);
    }

    #[test]
    fn an_author_has_an_hourly_limit() {
        let (mut team, mut duty) = (team(), Previewer::default());
        let mut is_fetched = |person, now| {
            post_link(&mut team, person);
            let effects = duty.start(&team.state, now);
            let done = Body::System(SystemAction::Preview(
                team.state.applied(),
                PreviewStep::Fetched(Vec::new()),
            ));
            team.apply(done.clone());
            duty.proceed(&team.state, &done, true);
            matches!(effects[..], [Effect::Send(_)])
        };
        assert!((0..FETCHES_PER_HOUR_MAX).all(|_| is_fetched(BOB, Duration::ZERO)));
        assert!(!is_fetched(BOB, HOUR / 2));
        assert!(is_fetched(ANN, HOUR / 2));
        assert!(is_fetched(BOB, HOUR));
    }
}
