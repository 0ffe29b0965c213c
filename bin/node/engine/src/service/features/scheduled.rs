//! Scheduled messages and reminders. `workers/scheduled.rs` posts them.

use chat::{
    AccountId, Action, CommandResponse, RequestId, Target, limits,
    messages::UNREADABLE_TEXT,
    normalize,
    scheduled::{ScheduleAction, Scheduled, ScheduledId},
};

use super::message::with_control_detail;
use crate::service::{Caller, RequestContext, Service, ServiceError, context::unexpected_result};

/// A scheduled item as its author sees it.
#[derive(Clone, Debug)]
pub struct ScheduledView {
    /// Its id.
    pub id: ScheduledId,
    /// Its stored fields.
    pub item: Scheduled,
    /// The recipient, if the author can still see it.
    pub to: Option<Target>,
    /// Its text.
    pub text: String,
}

impl Service {
    /// Reads the texts at these revisions of these authors' items. `None` stands for one that is lost.
    pub(crate) async fn scheduled_texts(
        &self,
        reader: AccountId,
        revisions: Vec<(AccountId, u64)>,
    ) -> Result<Vec<Option<String>>, ServiceError> {
        let mut indexes: Vec<_> = revisions.iter().map(|(_, index)| *index).collect();
        let commands = self.message_bodies(reader, indexes.clone()).await?;
        indexes.retain(|index| !commands.contains_key(index));
        if !self.inner.history.gives_up_on(&indexes) {
            return Err(ServiceError::unavailable(
                "unavailable",
                "this node cannot read its log now",
            ));
        }
        let text =
            |(author, index)| commands.get(&index)?.scheduled_text(author).map(str::to_owned);
        Ok(revisions.into_iter().map(text).collect())
    }
}

impl RequestContext {
    /// Returns the caller's items, by time.
    ///
    /// # Errors
    /// The log cannot be read.
    pub async fn scheduled(
        &self,
        Caller { account, .. }: Caller,
    ) -> Result<Vec<ScheduledView>, ServiceError> {
        let mut items: Vec<_> = self.read_state(|state| state.scheduled_by(account).collect());
        items.sort_by_key(|(_, item)| item.due_us);
        let revisions = items.iter().map(|(_, item)| (account, item.revision)).collect();
        let texts = self.service.scheduled_texts(account, revisions).await?;
        let views = items.into_iter().zip(texts).map(|((id, item), text)| {
            let to = item
                .to
                .and_then(|to| self.read_state(|state| state.scheduled_target(account, to)).ok());
            ScheduledView { id, item, to, text: text.unwrap_or_else(|| UNREADABLE_TEXT.to_owned()) }
        });
        Ok(views.collect())
    }

    /// Creates, changes or cancels an item, and returns its id.
    ///
    /// # Errors
    /// The time or text is invalid, the caller may not post there, or their quota is full.
    pub async fn schedule(
        &self,
        caller: Caller,
        request: RequestId,
        mut action: ScheduleAction,
    ) -> Result<ScheduledId, ServiceError> {
        if let ScheduleAction::Create { text, .. } | ScheduleAction::Update { text, .. } =
            &mut action
        {
            *text = normalize::text(text).into_owned();
            limits::caption(text)
                .map_err(|rejection| with_control_detail(rejection.into(), Some(text)))?;
            self.service.admit_mentions(caller.account, text)?;
        }
        let accepted = self.execute(caller, request, Action::Schedule(action)).await?;
        let CommandResponse::Scheduled { id } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        Ok(id)
    }
}
