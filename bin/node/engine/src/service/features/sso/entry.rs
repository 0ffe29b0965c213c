//! Keeps an account's display name and notification address equal to those at the provider.

use chat::{SystemAction, TokenHash, limits::DISPLAY_NAME_CHARS_MAX, sso::DirectoryEntry};
use oidc::Person;

use crate::service::{Service, SystemError};

impl Service {
    /// Records the values that have changed, in the background: neither a sign-in nor a recheck depends on that. After
    /// a failure, the next one tries again.
    pub(super) fn update_directory_entry(&self, identity: TokenHash, person: &Person) {
        let Some(account) = self.inner.fold.state().sso_account(&identity, None, 0) else { return };
        // A team that sends no mail has no use for addresses.
        let address =
            person.email.as_deref().filter(|_| person.is_email_verified && self.mailer().is_ok());
        let entry = DirectoryEntry {
            account,
            identity,
            display_name: Some(full_name(person)).filter(|name| !name.is_empty()),
            address: address
                .and_then(|it| self.seal_address(&smtp::Address::parse_known(it)?).ok()),
        };
        if !self.has_floor() || !self.inner.fold.state().is_entry_worth_recording(&entry) {
            return;
        }
        let service = self.clone();
        tokio::spawn(async move {
            let result = service.record(SystemAction::DirectoryEntry(entry.into())).await;
            if let Err(SystemError::Submit(error)) = result {
                tracing::debug!(%error, "cannot update an account from its directory entry");
            }
        });
    }
}

/// The person's name as one line, which may be empty.
pub(super) fn full_name(person: &Person) -> String {
    let name = person.name.as_deref().unwrap_or_default();
    let words = name.split(|c: char| c.is_control() || c.is_whitespace());
    let line = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    line.chars().take(DISPLAY_NAME_CHARS_MAX).collect::<String>().trim_end().to_owned()
}
