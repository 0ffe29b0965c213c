//! Compares a batch with its parts as separate commands, which have their own permission checks.

use chat::{
    AccountId, Action, Body, Command, Outcome, Rejection, RequestId, Setting, State, TeamAction,
    batch::Part, limits::PAGE_MAX,
};

/// Checks the batch `command`, which has turned `before` into `after`.
pub(crate) fn batch(
    before: &State,
    after: &State,
    command: &Command,
    now_us: u64,
    outcome: Outcome,
) {
    let &Body::Act { account, session, action: Action::Batch(ref parts) } = command.body() else {
        return;
    };
    let request = command.request();
    if !outcome.is_ok_and(|it| !it.repeated) {
        let audit = |state: &State| state.audit_log(account, None, 1);
        assert_eq!(
            view(before, account, parts),
            view(after, account, parts),
            "a rejected batch has an effect"
        );
        assert_eq!(audit(before), audit(after), "a rejected batch is audited");
    }
    let is_executed = !before.remembers(account, request) && after.remembers(account, request);
    if (outcome.is_err() && !is_executed)
        || outcome.is_ok_and(|it| it.repeated)
        || outcome == Err(Rejection::Malformed)
    {
        return;
    }
    let mut copy = before.clone();
    let rejected = (1 << 70..).zip(parts).position(|(unique, part)| {
        // A policy that keeps its value needs only the permission, which any other policy tests.
        let same = Action::Team(TeamAction::Set(Setting::PushText(copy.settings().push_text)));
        let action = if part.is_redundant(&copy) { Ok(same) } else { part.action(&copy) };
        let id = RequestId::new(request.time_us() / 1_000, unique);
        let command = action.map(|action| Command::new(id, Body::Act { account, session, action }));
        command.and_then(|it| copy.apply(copy.applied() + 1, now_us, &it).outcome).is_err()
    });
    assert_eq!(
        outcome.is_ok(),
        rejected.is_none(),
        "a batch and its parts differ: {outcome:?} for {parts:?}"
    );
    if outcome.is_ok() {
        assert_eq!(
            view(&copy, account, parts),
            view(after, account, parts),
            "the effect of {parts:?}"
        );
    }
    // The trial need not foresee a rejection of the first part, which changes nothing.
    if rejected != Some(0) {
        let tried = before.try_parts(account, session, now_us, parts);
        assert_eq!(tried.is_ok(), outcome.is_ok(), "the trial of {parts:?}");
    }
}

/// The objects that a batch can edit, without ids and times that depend on its index.
fn view(state: &State, by: AccountId, parts: &[Part]) -> String {
    let rules = (state.settings(), state.registration(), state.sso_signup(), state.preview_scope());
    let team =
        (state.team_name(), state.call_url(), state.erase_within_us(), state.undo_within_us());
    let pending = state.pending_actions(by, 0, PAGE_MAX).unwrap_or_default();
    let pending: Vec<_> = pending.iter().map(|it| (it.subject, it.within_us)).collect();
    let title = state.account(by).map(|it| it.about);
    let own = (
        state.display_name(by),
        state.status(by, 0),
        title,
        state.preferences(by).collect::<Vec<_>>(),
    );
    let named = parts.iter().map(|part| match part {
        Part::UserGroup(name, _) => format!("{:?}", state.user_group(name)),
        Part::Team(TeamAction::SetAnnouncement { channel, .. }) => {
            format!("{:?}", state.channel(by, channel))
        }
        Part::Team(
            TeamAction::SetRole { user, .. }
            | TeamAction::RenameUser { user, .. }
            | TeamAction::SetGuestEnd { user, .. }
            | TeamAction::Suspend { user, .. },
        ) => format!(
            "{:?}",
            state.account_named(user).map(|it| (
                it.name,
                it.role,
                it.suspended,
                state.guest_until_us(it.id)
            ))
        ),
        Part::Team(_) | Part::Setting(_) => String::new(),
    });
    format!("{rules:?} {team:?} {pending:?} {own:?} {}", named.collect::<String>())
}
