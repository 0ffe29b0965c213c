//! E-mail: the accounts' addresses, and the mails that carry links.
//!
//! An address is sealed, and the state finds it by a keyed hash. It becomes an account's only when a link that was sent
//! to it is used. `mails` has the queue and its links, and `missed` the messages that a notification announces. The link of
//! an invite is not enough, as `invites` explains.
//!
//! Invariants:
//! - An address belongs to at most one account, and is erased with it.
//! - No account gets a password-reset link by mail while it is linked to the single sign-on provider.

pub(crate) mod alerts;
pub(crate) mod checkpoint;
mod failures;
mod invites;
mod mails;
mod missed;

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

pub use self::{
    alerts::AlertTime,
    failures::MailKey,
    mails::{
        Delivery, MAILS_MAX, MAILS_PER_DAY_MAX, Mail, MailId, MailStep, Purpose,
        TOKENS_PER_MAIL_MAX,
    },
};
use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    command::class::{Class, ERASES, GUEST, RESERVE},
    guests::GuestTerms,
    id::{AccountId, TokenHash},
    import::CLAIM_LIFETIME_US,
    invites::InviteTerms,
    limits::{DAY_US, LEVEL_15, LEVEL_19},
    outcome::CommandResponse,
    password_resets::RESET_LIFETIME_US,
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    sealed::Sealed,
    state::State,
};

/// Maximum size of a sealed address: the 254 bytes of SMTP, and the cipher's tag.
pub const SEALED_ADDRESS_BYTES_MAX: usize = 254 + 16;

/// An e-mail address.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Address {
    /// The address itself. A retry seals it again.
    pub sealed: Sealed,
    /// Its keyed hash, in lowercase.
    pub hash: TokenHash,
    /// A keyed hash that is equal for the variants of one mailbox, such as `ann+1@` and `ann+2@`.
    pub mailbox: [u8; 8],
}

/// An account's confirmed address, or the one from its directory entry.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Contact {
    /// The address.
    pub address: Address,
    /// Whether missed messages are announced there.
    pub wants_notifications: bool,
    /// No message up to this index is announced any more.
    pub notified_upto: u64,
    /// The leader's clock at the last notification, or 0.
    pub notified_us: u64,
}

/// An action that concerns e-mail. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum EmailAction {
    /// Create an invite for one person, and mail its link.
    Invite {
        /// The recipient.
        to: Address,
        /// The invite's lifetime, in microseconds.
        lifetime_us: u64,
        /// The names of the channels to join.
        channels: Vec<String>,
        /// Set for a guest.
        guest: Option<GuestTerms>,
    },
    /// Mail a claim link for an imported account.
    Claim {
        /// The recipient.
        to: Address,
        /// The username.
        user: String,
    },
    /// Mail the link that makes this the caller's address.
    Set {
        /// The new address.
        to: Address,
        /// The generation of the verified password.
        password_generation: u32,
    },
    /// Use that link.
    Confirm {
        /// SHA-256 of its token.
        token_hash: TokenHash,
    },
    /// Remove the caller's address.
    Remove {
        /// The generation of the verified password.
        password_generation: u32,
    },
    /// Turn the caller's notifications on or off.
    SetNotifications(bool),
    /// Mail a password-reset link to another account's confirmed address.
    Reset {
        /// The username.
        user: String,
    },
}

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Email {
    contacts: Map<AccountId, Contact>,
    by_address: Map<TokenHash, AccountId>,
    invited: invites::InvitedAddresses,
    mails: Map<MailId, Mail>,
    by_token: Map<TokenHash, MailId>,
    failures: Map<MailKey, String>,
    alerted_us: u64,
}

impl Address {
    pub(crate) const fn is_valid(&self) -> bool {
        self.sealed.ciphertext.len() <= SEALED_ADDRESS_BYTES_MAX
    }
}

impl EmailAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::Invite { .. } => Class(LEVEL_15, ERASES),
            Self::Claim { .. } => Class(LEVEL_15, ERASES),
            Self::Set { .. } => Class(LEVEL_15, GUEST | ERASES),
            Self::Confirm { .. } => Class(LEVEL_15, GUEST | ERASES),
            Self::Remove { .. } => Class(LEVEL_15, GUEST | RESERVE | ERASES),
            Self::SetNotifications(false) => Class(LEVEL_15, GUEST | RESERVE | ERASES),
            Self::SetNotifications(true) => Class(LEVEL_15, GUEST | ERASES),
            Self::Reset { .. } => Class(LEVEL_19, RESERVE),
        }
    }

    /// The action without the fields that change between attempts, for comparison with a retry.
    pub(crate) fn as_retried(&self) -> Self {
        let mut action = self.clone();
        if let Self::Invite { to, .. } | Self::Claim { to, .. } | Self::Set { to, .. } = &mut action
        {
            to.sealed = Sealed { key: [0; 8], nonce: [0; 12], ciphertext: Vec::new() };
        }
        if let Self::Set { password_generation, .. } | Self::Remove { password_generation } =
            &mut action
        {
            *password_generation = 0;
        }
        action
    }
}

impl Email {
    fn remove_contact(&mut self, account: AccountId) -> Option<Contact> {
        self.invited.remove(account);
        let contact = self.contacts.remove(&account)?;
        self.by_address.remove(&contact.address.hash);
        self.failures.remove(&MailKey::Notification(account));
        Some(contact)
    }

    /// Removes everything that a deleted account's addresses have left here.
    pub(crate) fn forget(&mut self, account: AccountId) {
        self.remove_contact(account);
        self.revoke(|mail| mail.purpose.account() == Some(account));
    }

    pub(crate) fn sealed_values(&self) -> impl Iterator<Item = &Sealed> {
        let recipients = self.mails.values().filter_map(|mail| mail.to.as_ref());
        self.contacts.values().map(|it| &it.address).chain(recipients).map(|it| &it.sealed)
    }

    /// Removes the selected addresses, and the mails to them.
    pub(crate) fn remove_sealed(&mut self, select: impl Fn(&Sealed) -> bool) {
        for (account, _) in
            self.contacts.clone().iter().filter(|(_, it)| select(&it.address.sealed))
        {
            self.remove_contact(*account);
        }
        self.revoke(|mail| mail.to.as_ref().is_some_and(|to| select(&to.sealed)));
    }
}

impl State {
    pub(crate) fn apply_email_action(
        &mut self,
        entry: Entry,
        by: AccountId,
        action: &EmailAction,
    ) -> ExecResult {
        match action {
            EmailAction::Invite { to, lifetime_us, channels, guest } => {
                let terms =
                    InviteTerms { uses: 1, lifetime_us: *lifetime_us, channels, guest: *guest };
                return self.mail_invite(entry, by, to, terms);
            }
            EmailAction::Claim { to, user } => self.mail_claim_link(entry, by, to, user)?,
            EmailAction::Set { to, password_generation } => {
                self.check_generation(by, *password_generation)?;
                self.set_address(entry, by, to)?;
            }
            EmailAction::Confirm { token_hash } => self.confirm_address(entry, by, token_hash)?,
            EmailAction::Remove { password_generation } => {
                self.check_generation(by, *password_generation)?;
                self.drop_address(entry, by, by);
            }
            EmailAction::SetNotifications(is_on) => {
                self.set_mail_notifications(entry, by, *is_on)?;
            }
            EmailAction::Reset { user } => self.mail_reset_link(entry, by, user)?,
        }
        Ok((CommandResponse::SettingChanged, None))
    }

    fn set_address(&mut self, entry: Entry, by: AccountId, to: &Address) -> Result<(), Rejection> {
        // The link of the invite has already come through this address.
        if self.email.invited.account(&to.hash) == Some(by) && to.is_valid() {
            self.add_contact(by, to.clone());
            self.email.revoke(|mail| mail.purpose == Purpose::Confirm(by));
            return Ok(());
        }
        // Whether the address is taken shows only at the confirmation, to somebody who can read its mail.
        self.check_mail(entry, to, Purpose::Confirm(by))?;
        self.email.revoke(|mail| {
            mail.purpose == Purpose::Confirm(by)
                && mail.to.as_ref().is_some_and(|it| it.hash != to.hash)
        });
        self.queue_mail(entry, to, (by, Purpose::Confirm(by)), entry.time_us + DAY_US);
        Ok(())
    }

    fn mail_reset_link(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
    ) -> Result<(), Rejection> {
        let account = self.account_to_reset(by, Permission::ResetPassword, user)?;
        let contact = self.contact(account).filter(|_| self.may_reset_by_mail(account));
        let to = contact.ok_or(Rejection::ResetNotMailable)?.address.clone();
        self.check_mail(entry, &to, Purpose::Reset(account))?;
        self.queue_mail(
            entry,
            &to,
            (by, Purpose::Reset(account)),
            entry.time_us + RESET_LIFETIME_US,
        );
        self.audit(entry, by, AuditAction::ResetMailed { account });
        Ok(())
    }

    fn mail_claim_link(
        &mut self,
        entry: Entry,
        by: AccountId,
        to: &Address,
        user: &str,
    ) -> Result<(), Rejection> {
        self.check_permission(by, Permission::IssueClaimLinks)?;
        let account = self.existing_user(user)?;
        self.is_claimable(account).ok_or(Rejection::NotClaimable)?;
        self.check_address_unknown(to)?;
        self.check_mail(entry, to, Purpose::Claim(account))?;
        // An earlier link may have gone to the wrong person.
        self.email.revoke(|mail| {
            mail.purpose == Purpose::Claim(account)
                && mail.to.as_ref().is_some_and(|it| it.hash != to.hash)
        });
        self.queue_mail(
            entry,
            to,
            (by, Purpose::Claim(account)),
            entry.time_us + CLAIM_LIFETIME_US,
        );
        self.audit(entry, by, AuditAction::ClaimLinksIssued { count: 1 });
        Ok(())
    }

    fn check_address_unknown(&self, address: &Address) -> Result<(), Rejection> {
        if self.email.is_known(&address.hash) { Err(Rejection::EmailTaken) } else { Ok(()) }
    }

    fn confirm_address(
        &mut self,
        entry: Entry,
        account: AccountId,
        token: &TokenHash,
    ) -> Result<(), Rejection> {
        let mail = self
            .usable_mail(token, entry.time_us)
            .filter(|it| it.purpose == Purpose::Confirm(account));
        let address = mail.and_then(|it| it.to.clone()).ok_or(Rejection::EmailLinkUnknown)?;
        match self.account_by_address(&address.hash) {
            Some(owner) if owner != account => return Err(Rejection::EmailTaken),
            Some(_) => {}
            None => {
                self.drop_address(entry, account, account);
                self.add_contact(account, address);
            }
        }
        self.email.revoke(|mail| mail.purpose == Purpose::Confirm(account));
        Ok(())
    }

    /// Gives an account its first address, unless that is taken.
    fn add_contact(&mut self, account: AccountId, address: Address) {
        self.revoke_invites_to(address.hash, |_| true);
        if self.contact(account).is_none() && self.account_by_address(&address.hash).is_none() {
            for invited in self.email.invited.account(&address.hash).into_iter().chain([account]) {
                self.email.invited.remove(invited);
            }
            self.email.by_address.insert(address.hash, account);
            let contact = Contact {
                address,
                wants_notifications: self
                    .directory_contact(account)
                    .is_none_or(|it| it.wants_notifications),
                notified_upto: self.applied(),
                notified_us: 0,
            };
            self.email.contacts.insert(account, contact);
        }
    }

    /// Removes an account's address with its links, and tells that address. Its owner may not be the one who did this.
    /// `by` is the account itself, or the creator of the reset link that was used.
    pub(crate) fn drop_address(&mut self, entry: Entry, account: AccountId, by: AccountId) {
        self.revoke_mailed_links(account);
        let Some(Contact { address, .. }) = self.email.remove_contact(account) else { return };
        self.erasure.record_deletion(entry.time_us);
        if self.check_mail(entry, &address, Purpose::Removed(account)).is_ok() {
            self.queue_mail(
                entry,
                &address,
                (by, Purpose::Removed(account)),
                entry.time_us + 7 * DAY_US,
            );
        }
    }

    /// Messages from while notifications were off are never announced.
    fn set_mail_notifications(
        &mut self,
        entry: Entry,
        account: AccountId,
        is_on: bool,
    ) -> Result<(), Rejection> {
        self.notification_contact(account).ok_or(Rejection::NoEmail)?;
        for contact in self.contacts_mut(account) {
            if is_on && !contact.wants_notifications {
                contact.notified_upto = entry.index;
            }
            contact.wants_notifications = is_on;
        }
        Ok(())
    }

    /// Both addresses of an account. They change together, so that either can take the other's place.
    fn contacts_mut(&mut self, account: AccountId) -> impl Iterator<Item = &mut Contact> {
        let of_directory =
            self.directory_entries.get_mut(&account).and_then(|it| it.contact.as_mut());
        self.email.contacts.get_mut(&account).into_iter().chain(of_directory)
    }

    /// Removes all mails with their links, and pauses sending if the team uses e-mail, for a backup.
    pub(crate) fn pause_email(&mut self) {
        let has_recipients = self.notified_accounts().next().is_some();
        self.settings.email_paused |= has_recipients;
        for id in self.email.mails.keys() {
            self.invites.remove(&mails::invite_key(*id));
        }
        (self.email.mails, self.email.by_token) = (Map::new(), Map::new());
        (self.email.failures, self.email.alerted_us) = (Map::new(), 0);
    }

    /// An account's confirmed address.
    #[must_use]
    pub fn contact(&self, account: AccountId) -> Option<&Contact> {
        self.email.contacts.get(&account)
    }

    /// The address for an account's notifications: the confirmed one, or else the directory's.
    #[must_use]
    pub fn notification_contact(&self, account: AccountId) -> Option<&Contact> {
        self.contact(account).or_else(|| self.directory_contact(account))
    }

    /// The accounts that have [such an address](Self::notification_contact).
    pub fn notified_accounts(&self) -> impl Iterator<Item = AccountId> {
        let others = self.directory_contacts().filter(|(id, _)| self.contact(*id).is_none());
        self.contacts().chain(others).map(|(id, _)| id)
    }

    /// All confirmed addresses.
    pub fn contacts(&self) -> impl Iterator<Item = (AccountId, &Contact)> {
        self.email.contacts.iter().map(|(id, contact)| (*id, contact))
    }

    /// The account whose address has this hash.
    #[must_use]
    pub fn account_by_address(&self, hash: &TokenHash) -> Option<AccountId> {
        self.email.by_address.get(hash).copied()
    }

    /// The address that an account has yet to confirm.
    #[must_use]
    pub fn unconfirmed_address(&self, account: AccountId, now_us: u64) -> Option<&Mail> {
        let mut mails = self.email.mails.iter().rev();
        let newest = mails.find(|(id, it)| {
            it.purpose == Purpose::Confirm(account) && self.is_mail_live(**id, it, now_us)
        });
        newest.map(|(_, mail)| mail)
    }
}
