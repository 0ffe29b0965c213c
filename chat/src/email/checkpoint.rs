//! The checkpoint sections of e-mail.

use alloc::string::String;

use super::{Address, Contact, MAILS_MAX, Mail, MailId, MailKey, TOKENS_PER_MAIL_MAX};
use crate::{
    checkpoint::section::{Section, all, item},
    id::{AccountId, TokenHash},
};

pub(crate) const ADDRESSES: Section = Section {
    tag: 81,
    name: "email_addresses",
    items: |state| all(state.email.contacts.iter()),
    load: |state, bytes| {
        let (account, contact) = item::<(AccountId, Contact)>(bytes)?;
        state.accounts.get(account)?;
        state.email.by_address.insert(contact.address.hash, account).is_none().then_some(())?;
        state.email.contacts.push(account, contact).ok()
    },
    check: |state, policy| {
        for (account, contact) in state.contacts() {
            let mut require = policy.about(account);
            require("deleted_account", state.is_undeleted(account));
            require("too_large", contact.address.is_valid());
            require("future_index", contact.notified_upto <= state.applied());
        }
    },
};

pub(crate) const MAILS: Section = Section {
    tag: 82,
    name: "mails",
    items: |state| all(state.email.mails.iter()),
    load: |state, bytes| {
        let (id, mail) = item::<(MailId, Mail)>(bytes)?;
        let is_valid = id.0 <= state.applied()
            && mail.created_us <= state.time_us()
            && mail
                .purpose
                .account()
                .into_iter()
                .chain([mail.by])
                .all(|it| state.accounts.get(it).is_some());
        is_valid.then_some(())?;
        for token in &mail.tokens {
            state.email.by_token.insert(*token, id).is_none().then_some(())?;
        }
        state.email.mails.push(id, mail).ok()
    },
    check: |state, policy| {
        policy.limit(state.email.mails.len(), MAILS_MAX);
        for (id, mail) in state.email.mails.iter() {
            let mut require = policy.about(id.0);
            require("too_large", mail.to.as_ref().is_none_or(Address::is_valid));
            require("token_count", mail.tokens.len() <= TOKENS_PER_MAIL_MAX);
        }
    },
};

pub(crate) const FAILURES: Section = Section {
    tag: 87,
    name: "mail_failures",
    items: |state| all(state.email.failures.iter()),
    load: |state, bytes| {
        let (key, reason) = item::<(MailKey, String)>(bytes)?;
        state.email.failures.push(key, reason).ok()
    },
    check: |state, policy| {
        policy.require(
            (),
            "missing_mail",
            state.email.failures.keys().all(|key| state.has_mail(*key)),
        );
    },
};

pub(crate) const INVITED_ADDRESSES: Section = Section {
    tag: 109,
    name: "invited_addresses",
    items: |state| all(state.email.invited.by_account.iter()),
    load: |state, bytes| {
        let (account, address) = item::<(AccountId, TokenHash)>(bytes)?;
        let is_new = state.email.invited.account(&address).is_none();
        is_new.then(|| state.email.invited.insert(account, address))
    },
    check: |state, policy| {
        for (&account, address) in state.email.invited.by_account.iter() {
            let mut require = policy.about(account);
            require("deleted_account", state.is_undeleted(account));
            require("confirmed", state.contact(account).is_none());
            require("taken", state.account_by_address(address).is_none());
        }
    },
};
