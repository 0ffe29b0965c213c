//! Sends the steps of a plan, from the first one that the cluster has not applied.
//!
//! A blocking thread merges the sorted messages into batches. While one batch is in flight, the files of the next are
//! uploaded.

use std::{collections::BTreeSet, mem, ops::ControlFlow, path::PathBuf, time::Duration};

use chat::{
    import::{IMPORTED_PROFILES_MAX, ImportId, Origin, SourcedStep, Step},
    limits::{FILES_PER_MESSAGE_MAX, UPLOADS_MAX},
};
use importer::{
    archive::Archive,
    error::ImportError,
    model::Guest,
    plan::{Assigned, Counts, PendingStep, Plan},
};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use jiff::Timestamp;
use serde::Serialize;
use tokio::sync::mpsc;

use super::{blocking, download::Downloader, guests, survey::Survey, uploads::Uploader};
use crate::{Client, ClientError, IMPORT_STEPS_MAX, ImportState, app::App, output::visible_line};

/// A batch ends when it has this many files.
const BATCH_FILES_MAX: usize = 24;
/// A batch ends when its files have this size, because they count against the owner's quota until it is applied.
const BATCH_FILE_BYTES_MAX: u64 = 32 << 20;
/// Attempts of a request while the cluster is unavailable. Each lasts up to `--timeout`.
const ATTEMPTS_MAX: usize = 5;
const RETRY_DELAY: Duration = Duration::from_secs(1);

const _: () = assert!(
    2 * (BATCH_FILES_MAX + FILES_PER_MESSAGE_MAX) < UPLOADS_MAX,
    "the uploads of two batches leave the owner some of their own"
);

/// A confirmed import.
pub(super) struct Job {
    pub(super) archive: Archive,
    pub(super) path: PathBuf,
    pub(super) plan: Plan,
    pub(super) survey: Survey,
    pub(super) downloader: Option<Downloader>,
    pub(super) skip_failed_files: bool,
}

/// The result of a finished import.
#[derive(Serialize)]
pub(super) struct Outcome {
    #[serde(flatten)]
    pub(super) counts: Counts,
    /// The guests who were active at the source, and cannot claim their accounts yet.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) suspended_guests: Vec<String>,
}

/// Runs the import to its end.
pub(super) async fn run(app: &App, job: Job, state: &ImportState) -> Result<Outcome, ClientError> {
    let Job { mut archive, path, mut plan, survey, downloader, skip_failed_files } = job;
    let client = app.client()?;
    let progress = progress(app, plan.summary().steps, state.next_step);
    let mut sender =
        Sender { client, import: state.id, next: state.next_step, progress: &progress };
    let (assigned, new_guests) = create(&mut sender, &plan, &survey, state).await?;
    if state.next_step == 0 {
        progress.suspend(|| note_unexpected_names(app, &plan, &survey, &assigned));
    }
    if let Some(note) = set_profiles(client, &plan, &survey, &assigned).await? {
        progress.suspend(|| app.output.note(&visible_line(&note)));
    }
    let mut counts = plan.counts(survey.quota.file_bytes);
    let first = (assigned.accounts.len() + assigned.conversations.len()) as u64;
    let done = sender.next - first;
    let (batches, mut queue) = mpsc::channel(1);
    let producer = blocking(move || produce(&mut plan, &mut archive, &assigned, done, &batches));
    let mut uploader = Uploader::new(app, path, downloader, survey.quota.file_bytes, &progress);
    uploader.skip_failed = skip_failed_files;
    let mut ready = Vec::new();
    loop {
        let prepare = async {
            let Some(batch) = queue.recv().await else { return Ok(None) };
            uploader.complete(batch).await.map(Some)
        };
        // A failed upload must not cancel the batch in flight, whose files would have to be uploaded again.
        let (sent, prepared) = tokio::join!(Box::pin(sender.send(&ready)), Box::pin(prepare));
        sent?;
        let Some(steps) = prepared? else { break };
        ready = steps;
    }
    producer.await?;
    uploader.correct(&mut counts);
    if let Some(last) = retry(async || client.import_status().await).await? {
        counts.messages = counts.messages.saturating_sub(last.skipped_messages);
        counts.skipped.add("channel_deleted", last.skipped_messages);
        counts.skipped.add("over_limit", last.skipped_other);
    }
    let suspended_guests = guests::still_suspended(client, &new_guests).await?;
    sender.send(&[(Step::Finish, Origin::default())]).await?;
    Ok(Outcome { counts, suspended_guests })
}

/// Creates the accounts and conversations that do not exist yet, and returns the ids and names of all, and the
/// new guests.
async fn create(
    sender: &mut Sender<'_>,
    plan: &Plan,
    survey: &Survey,
    state: &ImportState,
) -> Result<(Assigned, Vec<(String, Guest)>), ClientError> {
    let client = sender.client;
    let invalid = |detail: &str| ClientError::Protocol {
        endpoint: client.preferred().to_string(),
        detail: detail.to_owned(),
    };
    let steps = plan.account_steps(state.id, &survey.owner);
    sender.send_phase(0, &steps).await?;
    let accounts = retry(async || client.imported_accounts().await).await?;
    if accounts.len() != steps.len() {
        return Err(invalid("the import has other accounts than the archive"));
    }
    let new_guests = guests::imported(plan, &survey.owner, state.id, &accounts);
    // A run that resumes later must not undo what an admin has changed since.
    if sender.next == accounts.len() as u64 {
        guests::admit(client, &new_guests).await?;
    }
    let steps = plan.conversation_steps(state.id, &accounts, |it| survey.replaces(it));
    sender.send_phase(accounts.len() as u64, &steps).await?;
    let conversations = retry(async || client.imported_conversations().await).await?;
    if conversations.len() != steps.len() {
        return Err(invalid("the import has other conversations than the archive"));
    }
    let began = state.began.parse::<Timestamp>().ok();
    let began_us = began.and_then(|time| u64::try_from(time.as_microsecond()).ok());
    let began_us = began_us.ok_or_else(|| invalid("the import's start is not a valid time"))?;
    let earlier = retry(async || client.earlier_imports().await).await?;
    Ok((Assigned { accounts, conversations, began_us, import: state.id, earlier }, new_guests))
}

/// Sets the job titles and time zones, which is harmless to repeat. Returns a note about those that are left out.
async fn set_profiles(
    client: &Client,
    plan: &Plan,
    survey: &Survey,
    assigned: &Assigned,
) -> Result<Option<String>, ClientError> {
    let profiles = plan.profiles(&assigned.accounts, &survey.owner);
    let mut unknown = BTreeSet::new();
    for batch in profiles.chunks(IMPORTED_PROFILES_MAX) {
        unknown.extend(retry(async || client.import_profiles(batch).await).await?);
    }
    let list = Vec::from_iter(unknown).join(", ");
    Ok((!list.is_empty()).then(|| format!("note: these unknown time zones are left out: {list}")))
}

/// Reports the names that differ from those in the confirmation, such as one that a private channel has.
fn note_unexpected_names(app: &App, plan: &Plan, survey: &Survey, assigned: &Assigned) {
    let expected = survey.expected_names(plan);
    let accounts = expected.accounts.iter().zip(&assigned.accounts);
    let accounts = accounts.map(|(expected, (_, name))| ('@', expected, name));
    let channels = (expected.conversations.iter().zip(&assigned.conversations))
        .filter_map(|(expected, (_, name))| Some(('#', expected.as_ref()?, name.as_ref()?)));
    for (sigil, expected, name) in accounts.chain(channels) {
        if expected != name {
            let note = format!("{sigil}{expected} is taken, and is imported as {sigil}{name}");
            app.output.note(&visible_line(&note));
        }
    }
}

/// Queues the steps of the third phase after the first `done`. It ends early if the queue is closed.
fn produce(
    plan: &mut Plan,
    archive: &mut Archive,
    assigned: &Assigned,
    mut done: u64,
    batches: &mpsc::Sender<Vec<PendingStep>>,
) -> Result<(), ImportError> {
    let (mut batch, mut files, mut bytes) = (Vec::new(), 0, 0_u64);
    plan.history_steps(archive, assigned, &mut |step| {
        if done > 0 {
            done -= 1;
            return ControlFlow::Continue(());
        }
        files += step.files().len();
        bytes = step.files().iter().filter_map(|file| file.bytes).fold(bytes, u64::saturating_add);
        batch.push(step);
        if batch.len() < IMPORT_STEPS_MAX && files < BATCH_FILES_MAX && bytes < BATCH_FILE_BYTES_MAX
        {
            return ControlFlow::Continue(());
        }
        (files, bytes) = (0, 0);
        let is_open = batches.blocking_send(mem::take(&mut batch)).is_ok();
        if is_open { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    // A closed queue means that the import has stopped with an error of its own.
    drop(batches.blocking_send(batch));
    Ok(())
}

struct Sender<'a> {
    client: &'a Client,
    import: ImportId,
    /// The number of the first step that is not applied.
    next: u64,
    progress: &'a ProgressBar,
}

impl Sender<'_> {
    /// Sends those of `steps` that are not applied. `first` is the number of the first one.
    async fn send_phase(&mut self, first: u64, steps: &[SourcedStep]) -> Result<(), ClientError> {
        let done = usize::try_from(self.next - first).unwrap_or(usize::MAX);
        for batch in steps.get(done..).unwrap_or_default().chunks(IMPORT_STEPS_MAX) {
            self.send(batch).await?;
        }
        Ok(())
    }

    async fn send(&mut self, steps: &[SourcedStep]) -> Result<(), ClientError> {
        retry(async || self.client.import_sourced_steps(self.import, self.next, steps).await)
            .await?;
        self.next += steps.len() as u64;
        self.progress.set_position(self.next);
        Ok(())
    }
}

/// Repeats a request while the cluster is unavailable, so that a long import outlasts an election or a restart.
pub(super) async fn retry<T>(
    request: impl AsyncFn() -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    for _ in 1..ATTEMPTS_MAX {
        match request().await {
            Err(ClientError::Unavailable { .. } | ClientError::Unknown { .. }) => {
                tokio::time::sleep(RETRY_DELAY).await;
            }
            result => return result,
        }
    }
    request().await
}

fn progress(app: &App, steps: u64, done: u64) -> ProgressBar {
    if !app.output.shows_progress() {
        return ProgressBar::hidden();
    }
    let template = "importing {bar:30} {percent}%, {human_pos}/{human_len} steps, {eta} left";
    let style = ProgressStyle::with_template(template)
        .unwrap_or_else(|_template| ProgressStyle::default_bar());
    let bar = ProgressBar::new(steps).with_style(style).with_finish(ProgressFinish::AndClear);
    bar.set_position(done);
    // The steps of earlier runs must not count towards the speed.
    bar.reset_eta();
    bar
}
