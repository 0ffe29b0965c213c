//! The queue of mails, and the links in them.
//!
//! ```text
//! a command queues a mail ──► the leader draws a token and logs its hash ──► sends ──► logs the result
//! ```
//!
//! A new leader draws another token for a mail that still waits, so no token is ever stored.
//!
//! Invariants:
//! - All links of one purpose and account work until one of them is used.
//! - A mail stays for at least a day, because the daily limits count it. A revoked one keeps neither its address nor
//!   its tokens.

use alloc::vec::Vec;
use core::mem::discriminant;

use serde::{Deserialize, Serialize};

use super::{Address, Email, MailKey};
use crate::{
    apply::Entry,
    id::{AccountId, TokenHash},
    limits::{DAY_US, shrinkable},
    password_resets::{RESET_LIFETIME_US, ResetLink},
    rejection::Rejection,
    state::State,
};

/// Mails that wait, have a valid link, or are less than a day old.
pub const MAILS_MAX: usize = shrinkable(65_536);
/// Mails of one kind per day to one mailbox, and likewise for one account. Invites count only by mailbox.
pub const MAILS_PER_DAY_MAX: usize = 5;
/// Tokens of one mail. Each leader that tries to send it adds one, and the newest are kept.
pub const TOKENS_PER_MAIL_MAX: usize = 8;

/// The index of the entry that queued a mail. That of an invite is also the invite's id.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct MailId(pub u64);

/// The reason for a mail. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Purpose {
    /// Its link is an invite.
    Invite,
    /// Its link claims this imported account.
    Claim(AccountId),
    /// Its link resets this account's password.
    Reset(AccountId),
    /// Its link makes the recipient this account's address.
    Confirm(AccountId),
    /// It says that the recipient is no longer this account's address, and has no link.
    Removed(AccountId),
}

/// The progress of a mail. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Delivery {
    /// The relay has not accepted it yet.
    Waiting,
    /// The relay has accepted it.
    Sent,
    /// The relay will never accept it.
    Refused,
}

/// A mail.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Mail {
    /// The recipient, until the mail is revoked or its link is used.
    pub to: Option<Address>,
    /// The reason for it.
    pub purpose: Purpose,
    /// The account that caused it.
    pub by: AccountId,
    /// The log time at which it was queued.
    pub created_us: u64,
    /// The log time from which it is not sent, and its link does not work.
    pub expires_us: u64,
    /// Its progress.
    pub delivery: Delivery,
    mailbox: [u8; 8],
    /// A used link keeps them, for retries.
    pub(super) tokens: Vec<TokenHash>,
}

/// A node's action on mails. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum MailStep {
    /// Queue a password-reset link for the account whose address has this hash.
    RequestReset(TokenHash),
    /// Make the token with this hash a link of a mail, before it is sent.
    AddToken(MailId, TokenHash),
    /// Record that a mail was sent or refused.
    Finish(MailId, Delivery),
    /// Record that an account was told of its missed messages up to this index.
    Notified(AccountId, u64),
    /// Turn an account's notifications off. The node has verified the unsubscribe link.
    Unsubscribe(AccountId),
    /// Remove the mails that are no longer needed.
    Sweep,
}

/// The key of a mailed invite among the invites. It stands in for the hash of a token, and no token has this hash.
pub(super) fn invite_key(MailId(index): MailId) -> TokenHash {
    let mut key = [0; 32];
    key[24..].copy_from_slice(&index.to_be_bytes());
    key
}

impl Purpose {
    /// The account that the mail is about.
    #[must_use]
    pub const fn account(self) -> Option<AccountId> {
        match self {
            Self::Invite => None,
            Self::Claim(account)
            | Self::Reset(account)
            | Self::Confirm(account)
            | Self::Removed(account) => Some(account),
        }
    }
}

impl Mail {
    /// Whether the token with this hash is one of its links.
    #[must_use]
    pub fn has_token(&self, token: &TokenHash) -> bool {
        self.tokens.contains(token)
    }

    const fn is_recent(&self, time_us: u64) -> bool {
        time_us < self.created_us + DAY_US
    }
}

impl Email {
    /// Revokes the selected mails, except those whose link was used.
    pub(crate) fn revoke(&mut self, select: impl Fn(&Mail) -> bool) {
        for (id, mail) in self.mails.clone().iter().filter(|(_, it)| it.to.is_some() && select(it))
        {
            for token in &mail.tokens {
                self.by_token.remove(token);
            }
            self.mails.insert(*id, Mail { to: None, tokens: Vec::new(), ..*mail });
        }
    }

    fn mail_by_token(&self, token: &TokenHash) -> Option<(MailId, &Mail)> {
        let id = *self.by_token.get(token)?;
        Some((id, self.mails.get(&id)?))
    }
}

impl State {
    /// Checks the limits that keep anybody from flooding an address or the queue.
    pub(super) fn check_mail(
        &self,
        entry: Entry,
        to: &Address,
        purpose: Purpose,
    ) -> Result<(), Rejection> {
        to.is_valid().ok_or(Rejection::Malformed)?;
        self.check_mail_limits(entry.time_us, to, purpose)
    }

    fn check_mail_limits(
        &self,
        time_us: u64,
        to: &Address,
        purpose: Purpose,
    ) -> Result<(), Rejection> {
        let recent = self.email.mails.values().rev().take_while(|mail| mail.is_recent(time_us));
        let counted = recent.filter(|mail| {
            discriminant(&mail.purpose) == discriminant(&purpose)
                && (mail.mailbox == to.mailbox
                    || (purpose != Purpose::Invite && mail.purpose == purpose))
        });
        if counted.count() >= MAILS_PER_DAY_MAX {
            Err(Rejection::TooManyMails)
        } else if self.email.mails.len() >= MAILS_MAX {
            Err(Rejection::MailQueueFull)
        } else {
            Ok(())
        }
    }

    pub(super) fn queue_mail(
        &mut self,
        entry: Entry,
        to: &Address,
        (by, purpose): (AccountId, Purpose),
        expires_us: u64,
    ) {
        let mail = Mail {
            to: Some(to.clone()),
            purpose,
            by,
            created_us: entry.time_us,
            expires_us,
            delivery: Delivery::Waiting,
            mailbox: to.mailbox,
            tokens: Vec::new(),
        };
        self.email.mails.insert(MailId(entry.index), mail);
    }

    pub(crate) fn apply_mail_step(
        &mut self,
        entry: Entry,
        step: MailStep,
    ) -> Result<(), Rejection> {
        match step {
            MailStep::RequestReset(hash) => {
                let (account, to) = self.reset_recipient(&hash, entry.time_us)?;
                self.queue_mail(
                    entry,
                    &to.clone(),
                    (account, Purpose::Reset(account)),
                    entry.time_us + RESET_LIFETIME_US,
                );
            }
            MailStep::AddToken(id, token) => self.add_mail_token(entry, id, token)?,
            MailStep::Finish(id, delivery) => {
                let mail =
                    self.email.mails.get_mut(&id).filter(|it| it.delivery == Delivery::Waiting);
                mail.ok_or(Rejection::EmailLinkUnknown)?.delivery = delivery;
            }
            MailStep::Notified(account, upto) => {
                self.notification_contact(account)
                    .filter(|it| it.notified_upto < upto && upto < entry.index)
                    .ok_or(Rejection::NoEmail)?;
                for contact in self.contacts_mut(account) {
                    contact.notified_upto = contact.notified_upto.max(upto);
                    contact.notified_us = entry.clock_us;
                }
            }
            MailStep::Unsubscribe(account) => self.set_mail_notifications(entry, account, false)?,
            MailStep::Sweep => {
                for id in self.unneeded_mails(entry.clock_us).collect::<Vec<_>>() {
                    for token in
                        self.email.mails.remove(&id).into_iter().flat_map(|mail| mail.tokens)
                    {
                        self.email.by_token.remove(&token);
                    }
                    self.email.failures.remove(&MailKey::Queued(id));
                    self.erasure.record_deletion(entry.time_us);
                }
            }
        }
        Ok(())
    }

    fn add_mail_token(
        &mut self,
        entry: Entry,
        id: MailId,
        token: TokenHash,
    ) -> Result<(), Rejection> {
        self.waiting_mail(id, entry.time_us).ok_or(Rejection::EmailLinkUnknown)?;
        match self.email.by_token.get(&token) {
            Some(known) if *known == id => return Ok(()),
            Some(_) => return Err(Rejection::Malformed),
            None => {}
        }
        let tokens = &mut self.email.mails.get_mut(&id).ok_or(Rejection::EmailLinkUnknown)?.tokens;
        tokens.push(token);
        if tokens.len() > TOKENS_PER_MAIL_MAX {
            self.email.by_token.remove(&tokens.remove(0));
        }
        self.email.by_token.insert(token, id);
        Ok(())
    }

    /// The account and the address that a request for a password reset would be mailed to. A mail that still waits
    /// answers further requests too.
    ///
    /// # Errors
    /// The address is unknown, its account cannot reset its password by mail, or a limit is reached.
    pub fn reset_recipient(
        &self,
        hash: &TokenHash,
        now_us: u64,
    ) -> Result<(AccountId, &Address), Rejection> {
        let account = self.account_by_address(hash).filter(|id| self.may_reset_by_mail(*id));
        let (account, contact) =
            account.and_then(|id| Some((id, self.contact(id)?))).ok_or(Rejection::NoEmail)?;
        self.check_mail_limits(now_us, &contact.address, Purpose::Reset(account))?;
        if self.waiting_mails(now_us).any(|(_, mail)| mail.purpose == Purpose::Reset(account)) {
            return Err(Rejection::TooManyMails);
        }
        Ok((account, &contact.address))
    }

    /// A reset unlinks the provider, which would undo an offboarding there.
    pub(super) fn may_reset_by_mail(&self, account: AccountId) -> bool {
        self.is_active(account)
            && !self.has_identity(account)
            && self.check_password_login(account).is_ok()
    }

    /// Whether the mail may still be sent, and its link used.
    pub(super) fn is_mail_live(&self, id: MailId, mail: &Mail, time_us: u64) -> bool {
        mail.to.is_some() && time_us < mail.expires_us && self.is_mail_wanted(id, mail, time_us)
    }

    fn is_mail_wanted(&self, id: MailId, mail: &Mail, time_us: u64) -> bool {
        match mail.purpose {
            Purpose::Invite => {
                self.invites.get(&invite_key(id)).is_some_and(|it| it.is_open(time_us))
            }
            Purpose::Claim(account) => self.is_claimable(account),
            Purpose::Reset(account) => self.may_reset_by_mail(account),
            Purpose::Confirm(account) => self.is_active(account),
            Purpose::Removed(_) => mail.delivery == Delivery::Waiting,
        }
    }

    pub(crate) fn usable_mail(&self, token: &TokenHash, time_us: u64) -> Option<&Mail> {
        let (id, mail) = self.email.mail_by_token(token)?;
        self.is_mail_live(id, mail, time_us).then_some(mail)
    }

    /// One mail.
    #[must_use]
    pub fn mail(&self, id: MailId) -> Option<&Mail> {
        self.email.mails.get(&id)
    }

    /// A mail that is still to be sent.
    #[must_use]
    pub fn waiting_mail(&self, id: MailId, now_us: u64) -> Option<&Mail> {
        self.mail(id).filter(|mail| {
            mail.delivery == Delivery::Waiting && self.is_mail_live(id, mail, now_us)
        })
    }

    /// The mails that are still to be sent, oldest first.
    pub fn waiting_mails(&self, now_us: u64) -> impl Iterator<Item = (MailId, &Mail)> {
        let waiting =
            self.email.mails.iter().filter(|(_, mail)| mail.delivery == Delivery::Waiting);
        waiting
            .filter(move |(id, mail)| self.is_mail_live(**id, mail, now_us))
            .map(|(id, mail)| (*id, mail))
    }

    /// The number of mails whose recipient the relay has refused, and that are not revoked.
    #[must_use]
    pub fn refused_mails(&self) -> usize {
        self.email
            .mails
            .values()
            .filter(|mail| mail.delivery == Delivery::Refused && mail.to.is_some())
            .count()
    }

    /// The mails that [`MailStep::Sweep`] would remove.
    pub fn unneeded_mails(&self, now_us: u64) -> impl Iterator<Item = MailId> {
        let old = self.email.mails.iter().take_while(move |(_, mail)| !mail.is_recent(now_us));
        old.filter(move |(id, mail)| !self.is_mail_live(**id, mail, now_us)).map(|(id, _)| *id)
    }

    /// The key of the invite that a token is for. A mailed invite can have several tokens.
    pub(crate) fn invite_key(&self, token: &TokenHash) -> TokenHash {
        let mailed =
            self.email.mail_by_token(token).filter(|(_, mail)| mail.purpose == Purpose::Invite);
        mailed.map_or(*token, |(id, _)| invite_key(id))
    }

    /// A mailed password-reset or claim link.
    pub(crate) fn mailed_reset_link(&self, token: &TokenHash) -> Option<ResetLink> {
        let (id, mail) = self.email.mail_by_token(token)?;
        let (Purpose::Reset(account) | Purpose::Claim(account)) = mail.purpose else { return None };
        let link = ResetLink {
            account,
            expires_us: mail.expires_us,
            is_used: mail.to.is_none(),
            issuer: None,
        };
        (self.is_undeleted(account) && (link.is_used || self.is_mail_wanted(id, mail, 0)))
            .then_some(link)
    }

    /// Whether the account has a mailed password-reset or claim link that works.
    pub(crate) fn has_mailed_reset_link(&self, account: AccountId, time_us: u64) -> bool {
        self.email.mails.iter().any(|(id, mail)| {
            [Purpose::Reset(account), Purpose::Claim(account)].contains(&mail.purpose)
                && self.is_mail_live(*id, mail, time_us)
        })
    }

    /// Uses up a mailed link, and records its recipient for `account`. Returns false for another link.
    pub(crate) fn use_mailed_link(&mut self, account: AccountId, token: &TokenHash) -> bool {
        let id = self.email.by_token.get(token).copied();
        let Some(mail) = id.and_then(|id| self.email.mails.get_mut(&id)) else { return false };
        let Some(to) = mail.to.take() else { return false };
        if mail.purpose == Purpose::Invite && self.has_safe_defaults() {
            self.add_invited_address(account, to.hash);
        } else {
            self.add_contact(account, to);
        }
        self.revoke_mailed_links(account);
        true
    }

    /// Revokes the mailed links that would give access to an account.
    pub(crate) fn revoke_mailed_links(&mut self, account: AccountId) {
        self.email.revoke(|mail| {
            mail.purpose.account() == Some(account) && mail.purpose != Purpose::Removed(account)
        });
    }
}

#[cfg(test)]
impl State {
    /// Copies the oldest mail until there are `count`, which is quicker than queuing them.
    pub(crate) fn fill_mails(&mut self, count: usize) {
        let (id, mail) = self.email.mails.iter().next().map(|(id, it)| (*id, it.clone())).unwrap();
        for number in (id.0 + 1_000_000..).take(count - self.email.mails.len()) {
            self.email.mails.insert(MailId(number), mail.clone());
        }
    }
}
