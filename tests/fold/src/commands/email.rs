//! E-mail addresses, mailed links, and the leader's steps in sending them.

use chat::{
    Action, Body, SystemAction, TokenHash,
    email::{
        Address, Delivery, EmailAction, MailId, MailKey, MailStep, Purpose,
        SEALED_ADDRESS_BYTES_MAX,
    },
    guests::GuestTerms,
    limits::INVITE_CHANNELS_MAX,
};

use crate::draw::{Draw, token};

/// The entries that are searched for mails.
const RECENT_ENTRIES: u64 = 64;

recipes!(ACTIONS: EmailAction, |d|
    3 => Invite {
        to: d.address(),
        lifetime_us: d.duration_us(),
        channels: d.list(INVITE_CHANNELS_MAX, |d| d.channel()),
        guest: d.maybe(Draw::guest_terms),
    },
    2 => Claim { to: d.address(), user: d.user_where(chat::State::is_unclaimed) },
    4 => Set { to: d.address(), password_generation: d.generation() },
    2 => Confirm { token_hash: d.mailed_token(Purpose::Confirm(d.focus.actor)).unwrap_or_default() },
    1 => Remove { password_generation: d.generation() },
    1 => SetNotifications(d.one_in(2)),
    2 => Reset { user: d.user_where(|state, id| state.contact(id).is_some()) },
);

recipes!(STEPS: MailStep, |d|
    3 => RequestReset(d.state.contact(d.focus.actor).map_or([0; 32], |it| it.address.hash)),
    2 => AddToken(d.mail(), token(b'm', d.about(d.index()))),
    2 => Finish(d.mail(), d.one_of([Delivery::Sent, Delivery::Refused])),
    1 => Notified(d.focus.actor, d.about(d.state.applied())),
    1 => Unsubscribe(d.focus.actor),
    1 => Sweep {},
);

impl Draw<'_> {
    pub(super) fn guest_terms(&mut self) -> GuestTerms {
        GuestTerms { until_us: self.maybe(Self::future_us) }
    }

    pub(super) fn address(&mut self) -> Address {
        let number = self.one_of([self.focus.actor.0, self.focus.other.0, self.index()]);
        Address {
            sealed: self.sealed(SEALED_ADDRESS_BYTES_MAX),
            hash: token(b'a', number),
            mailbox: (number / 2).to_le_bytes(),
        }
    }

    pub(super) fn mail_key(&mut self) -> MailKey {
        if self.one_in(2) {
            MailKey::Queued(self.mail())
        } else {
            MailKey::Notification(self.focus.actor)
        }
    }

    fn mail(&mut self) -> MailId {
        MailId(self.any(self.state.waiting_mails(self.now_us).map(|(id, _)| id.0)))
    }

    /// The token of the newest recent mail with this purpose, if the leader has drawn it.
    pub(crate) fn mailed_token(&self, purpose: Purpose) -> Option<TokenHash> {
        let mut recent = (self.index().saturating_sub(RECENT_ENTRIES)..self.index()).rev();
        let has_link = |id: &u64| {
            self.state
                .mail(MailId(*id))
                .is_some_and(|it| it.purpose == purpose && it.has_token(&token(b'm', *id)))
        };
        recent.find(has_link).map(|id| token(b'm', id))
    }

    /// Draws the next step of a mail that waits: the leader's token, and then the confirmation of an address.
    pub(super) fn mail_step(&mut self) -> Option<Body> {
        let (state, account) = (self.state, self.focus.actor);
        let (id, mail) = state.waiting_mails(self.now_us).last()?;
        let token_hash = token(b'm', id.0);
        if !mail.has_token(&token_hash) {
            return Some(Body::System(SystemAction::Mail(MailStep::AddToken(id, token_hash))));
        }
        (mail.purpose == Purpose::Confirm(account) && self.one_in(2)).then(|| {
            self.kinds.push("EmailAction::Confirm");
            Body::Act {
                account,
                session: self.session(),
                action: Action::Email(EmailAction::Confirm { token_hash }),
            }
        })
    }
}
