//! The bots, mails, sign-ins and invites that do not work. These findings come from the state, so all nodes agree.
//! They name people, so they are not in the cluster status.

use advice::Advice;
use chat::{
    AccountId, State,
    bots::BotView,
    problems::{Problem, REFUSED},
};

use super::{Code, NodeFinding};
use crate::{clock::utc::rfc3339, service::Service};

/// The findings of one check that are named. One more line counts the others.
const NAMED_MAX: usize = 50;

impl Service {
    pub(super) fn team_findings(&self, state: &State, admin: AccountId) -> Vec<NodeFinding> {
        let now_us = self.clock_us();
        let bots = state.bots(admin).unwrap_or_default().into_iter().filter_map(|bot| {
            let stopped = state
                .bot_problem(bot.id, now_us)
                .map(|it| describe(&format!("@{} has stopped", bot.name), it));
            stopped.or_else(|| webhook(&bot))
        });
        let mails = self.failed_mails(state).map(|mail| {
            let fix = if mail.refused {
                "then send it again, or revoke its link"
            } else {
                "it is then sent automatically"
            };
            (format!("the {} mail to {} was not sent: {}", mail.kind, mail.email, mail.reason), fix)
        });
        // A refusal is how offboarding works, so it is only counted, in the line about rechecks.
        let people =
            state.sign_in_problems().filter(|(_, it)| *it != REFUSED).map(|(id, problem)| {
                let (detail, fix) =
                    describe(&format!("@{}", state.name(id).unwrap_or_default()), problem);
                (
                    detail
                        + &state
                            .recheck_failure(id)
                            .map(|it| format!(": {it}"))
                            .unwrap_or_default(),
                    fix,
                )
            });
        let invites = state.open_invites(Some(admin), now_us).into_iter();
        let invites = invites.filter_map(|it| {
            Some(describe(&format!("invite {} does not work", it.id), it.problem?))
        });
        [
            findings(Code::BotProblem, "chatctl bots", bots),
            findings(Code::MailProblem, "chatctl admin email", mails),
            findings(Code::SignInProblem, "chatctl users --state problem", people),
            findings(Code::InviteProblem, "chatctl admin invites", invites),
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}

fn describe(subject: &str, problem: Problem) -> (String, &'static str) {
    (format!("{subject}: {}", problem.message), problem.hint)
}

fn webhook(bot: &BotView) -> Option<(String, &'static str)> {
    let webhook = bot.webhook.as_ref().filter(|_| !bot.suspended)?;
    let (since, (_, attempt)) = (rfc3339(webhook.failing_since_us?), webhook.last?);
    let reason = crate::service::slash_commands::describe(attempt);
    let fix = if webhook.paused {
        "fix the receiver, then resume the webhook"
    } else {
        "fix the receiver"
    };
    Some((format!("the outgoing webhook of @{} has failed since {since}: {reason}", bot.name), fix))
}

fn findings(
    code: Code,
    list: &str,
    mut all: impl Iterator<Item = (String, &'static str)>,
) -> Vec<NodeFinding> {
    let mut named: Vec<_> =
        all.by_ref().take(NAMED_MAX).map(|(detail, fix)| code.finding(detail, fix)).collect();
    let more = all.count();
    named.extend((more > 0).then(|| {
        code.finding(format!("{more} more problems with {}", code.check()), Advice::run(list))
    }));
    named
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn findings_beyond_the_limit_are_counted() {
        let last = |count| {
            findings(Code::BotProblem, "", (0..count).map(|_| ("a".to_owned(), "")))
                .pop()
                .unwrap()
                .detail
        };
        assert_eq!([NAMED_MAX, NAMED_MAX + 2].map(last), ["a", "2 more problems with bots"]);
    }
}
