//! Scheduled messages and reminders. `machine::duties::scheduled` posts them.

use chat::{
    AccountId, Action, CommandResponse, RequestId, Target, TeamAction, limits,
    messages::UNREADABLE_TEXT,
    normalize,
    scheduled::{Repeat, RepeatingView, ScheduleAction, Scheduled, ScheduledId},
};

use super::{channel::lookup_channel_name, message::with_control_detail};
use crate::{
    clock::repeat::is_known_zone,
    service::{
        Caller, RequestContext, Service, ServiceError,
        context::{page_size, unexpected_result},
        error::Kind,
    },
};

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
    /// Its rule, if it repeats.
    pub repeat: Option<Repeat>,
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
            let repeat = self.read_state(|state| Some(state.repeat_of(account, id)?.0.clone()));
            ScheduledView {
                id,
                item,
                to,
                repeat,
                text: text.unwrap_or_else(|| UNREADABLE_TEXT.to_owned()),
            }
        });
        Ok(views.collect())
    }

    /// Lists the repeating messages that have posted in a channel, and returns the cursor of the next page.
    ///
    /// # Errors
    /// The caller may not delete other people's messages there, or `limit` is too large.
    pub async fn repeating_in(
        &self,
        caller: Caller,
        channel: &str,
        after: ScheduledId,
        limit: Option<usize>,
    ) -> Result<(Vec<RepeatingView>, Option<ScheduledId>), ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let (channel, limit) = (lookup_channel_name(channel)?, page_size(limit)?);
        let items =
            self.read_state(|state| state.repeating_in(caller.account, &channel, after, limit))?;
        let next = items.last().map(|last| last.id).filter(|_| items.len() == limit);
        Ok((items, next))
    }

    /// Stops one of those messages, and notifies its author.
    ///
    /// # Errors
    /// The caller lacks the permission, or the message no longer repeats.
    pub async fn stop_repeating(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
        id: ScheduledId,
    ) -> Result<(), ServiceError> {
        let action = TeamAction::StopRepeating { channel: lookup_channel_name(channel)?, id };
        self.execute_team_action(caller, request, action).await.map(drop)
    }

    /// Creates, changes, sends or cancels an item. Returns its id, and the people that a message mentions but would not
    /// notify now.
    ///
    /// # Errors
    /// The time or text is invalid, the caller may not post there, or their quota is full.
    pub async fn schedule(
        &self,
        caller: Caller,
        request: RequestId,
        mut action: ScheduleAction,
    ) -> Result<(ScheduledId, Vec<String>), ServiceError> {
        let mut mentioned = Vec::new();
        if let ScheduleAction::Create { text, .. }
        | ScheduleAction::Update { text, .. }
        | ScheduleAction::CreateRepeating { text, .. }
        | ScheduleAction::CreateRepeatingMessage { text, .. }
        | ScheduleAction::UpdateRepeating { text, .. } = &mut action
        {
            *text = normalize::text(text).into_owned();
            limits::caption(text)
                .map_err(|rejection| with_control_detail(rejection.into(), Some(text)))?;
            (mentioned, _) = self
                .admit_mentions(caller.account, text, slack_format::api::Broadcast::Everyone)
                .await?;
        }
        if let ScheduleAction::CreateRepeating { repeat, .. }
        | ScheduleAction::CreateRepeatingMessage { repeat, .. }
        | ScheduleAction::UpdateRepeating { repeat: Some(repeat), .. } = &action
            && !is_known_zone(&repeat.zone)
        {
            let hint = "use a name such as Europe/Berlin; for a newly created zone, the operator has to update tzdata";
            return Err(ServiceError::new(
                Kind::Malformed,
                "zone_unknown",
                "this node does not know the time zone",
                hint,
            ));
        }
        let accepted = self.execute(caller, request, Action::Schedule(action)).await?;
        let CommandResponse::Scheduled { id } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        let not_notified = self.read_untracked(|state| {
            let to = state.scheduled_item(caller.account, id)?.to?;
            Some(state.would_not_notify(caller.account, to, &mentioned))
        });
        Ok((id, not_notified.unwrap_or_default()))
    }
}
