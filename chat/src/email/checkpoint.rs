//! The checkpoint sections of e-mail.

use super::{Address, Contact, MAILS_MAX, Mail, MailId, TOKENS_PER_MAIL_MAX};
use crate::{
    checkpoint::section::{Section, all, item},
    id::AccountId,
};

pub(crate) const ADDRESSES: Section = Section {
    tag: 81,
    items: |state| all(state.email.contacts.iter()),
    load: |state, bytes| {
        let (account, contact) = item::<(AccountId, Contact)>(bytes)?;
        (state.is_undeleted(account)
            && contact.address.is_valid()
            && contact.notified_upto <= state.applied())
        .then_some(())?;
        state.email.by_address.insert(contact.address.hash, account).is_none().then_some(())?;
        state.email.contacts.push(account, contact).ok()
    },
};

pub(crate) const MAILS: Section = Section {
    tag: 82,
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
                .all(|it| state.accounts.get(it).is_some())
            && mail.to.as_ref().is_none_or(Address::is_valid)
            && mail.tokens.len() <= TOKENS_PER_MAIL_MAX
            && state.email.mails.len() < MAILS_MAX;
        is_valid.then_some(())?;
        for token in &mail.tokens {
            state.email.by_token.insert(*token, id).is_none().then_some(())?;
        }
        state.email.mails.push(id, mail).ok()
    },
};
