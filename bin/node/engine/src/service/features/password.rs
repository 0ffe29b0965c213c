//! Password hashing with Argon2id on the blocking pool, with limits on concurrency and queue length. An unknown
//! account costs the same hashes and gets the same error as a wrong password.

mod normalize;

use std::sync::Arc;

use argon2::{
    Argon2,
    password_hash::{PasswordHasher, PasswordVerifier, phc::PasswordHash},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

pub(crate) use self::normalize::NewPassword;
use crate::{
    allocator,
    config::{Limits, size},
    service::ServiceError,
};

/// Dummy hash for unknown accounts. No known password matches it.
const DUMMY_HASH: &str = "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$\
                               AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

/// The password hasher and its limits. The Argon2id parameters are m = 19456 KiB, t = 2, p = 1.
#[derive(Clone, Debug)]
pub(crate) struct Passwords {
    running: Arc<Semaphore>,
    queue: Arc<Semaphore>,
    running_max: usize,
    queue_max: usize,
}

impl Passwords {
    pub(crate) fn new(limits: &Limits) -> Self {
        let running_max = size(limits.password_hashes);
        let queue_max = running_max + size(limits.password_queue);
        Self {
            running: Arc::new(Semaphore::new(running_max)),
            queue: Arc::new(Semaphore::new(queue_max)),
            running_max,
            queue_max,
        }
    }

    /// Passwords being hashed now.
    pub(crate) fn running(&self) -> usize {
        self.running_max.saturating_sub(self.running.available_permits())
    }

    /// Passwords queued for hashing.
    pub(crate) fn waiting(&self) -> usize {
        self.queue_max.saturating_sub(self.queue.available_permits()).saturating_sub(self.running())
    }

    /// Hashes a new password to a PHC string. The salt comes from the request id, so a retry gives the same hash.
    pub(crate) async fn hash(
        &self,
        password: NewPassword,
        salt: [u8; 16],
    ) -> Result<String, ServiceError> {
        let hashed = self.run(move || phc(&password.0, salt));
        let hashed: Result<PasswordHash, _> = hashed.await?;
        hashed.map(|hashed| hashed.to_string()).map_err(|error| hashing_failed(&error))
    }

    /// Whether any form of the password matches the hash. Without a hash, returns false at the same cost.
    pub(crate) async fn verify(
        &self,
        password: &str,
        hash: Option<String>,
    ) -> Result<bool, ServiceError> {
        let forms = normalize::stored_forms(password);
        let hash = hash.filter(|hash| hash != chat::accounts::NO_PASSWORD);
        let hash = hash.unwrap_or_else(|| DUMMY_HASH.to_owned());
        self.run(move || {
            PasswordHash::new(&hash).is_ok_and(|parsed| {
                let is_match = |normalized: &String| {
                    Argon2::default().verify_password(normalized.as_bytes(), &parsed).is_ok()
                };
                forms.iter().any(is_match)
            })
        })
        .await
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        let queue_permit = Arc::clone(&self.queue)
            .try_acquire_owned()
            .map_err(|_full| ServiceError::too_fast("too many people are logging in at once"))?;
        let run_permit = Arc::clone(&self.running)
            .acquire_owned()
            .await
            .map_err(|closed| hashing_failed(&closed))?;
        // The task owns the permits, so that they are held until the hash is done even if the client disconnects.
        let task = move |permits: (OwnedSemaphorePermit, OwnedSemaphorePermit)| {
            let result = work();
            allocator::release_free_memory();
            drop(permits);
            result
        };
        tokio::task::spawn_blocking(move || task((queue_permit, run_permit)))
            .await
            .map_err(|error| hashing_failed(&error))
    }
}

fn phc(password: &str, salt: [u8; 16]) -> argon2::password_hash::Result<PasswordHash> {
    Argon2::default().hash_password_with_salt(password.as_bytes(), &salt)
}

fn hashing_failed(error: &dyn std::fmt::Display) -> ServiceError {
    tracing::error!(%error, "a password could not be hashed");
    ServiceError::unavailable("unavailable", "passwords cannot be checked on this node now")
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn hash(passwords: &Passwords, password: &str) -> Result<String, ServiceError> {
        passwords.hash(NewPassword::new(password.to_owned())?, [7; 16]).await
    }

    #[tokio::test]
    async fn only_the_right_password_verifies() {
        let passwords = Passwords::new(&Limits::DEFAULT);
        let hashed = hash(&passwords, "correct horse").await.unwrap();
        assert!(hashed.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{hashed}");
        let again = hash(&passwords, "correct horse").await.unwrap();
        assert_eq!(hashed, again, "a retry of a registration is the same registration");
        assert!(passwords.verify("correct horse", Some(hashed.clone())).await.unwrap());
        assert!(!passwords.verify("wrong horse", Some(hashed)).await.unwrap());
        assert!(!passwords.verify("correct horse", None).await.unwrap());
    }

    #[tokio::test]
    async fn password_verifies_against_any_stored_form() {
        let passwords = Passwords::new(&Limits::DEFAULT);
        let legacy_forms =
            ["Gr\u{fc}\u{df}e-2026", "Gru\u{308}\u{df}e-2026", "Gr\u{fc}\u{df}e-2026\n"];
        for stored in legacy_forms {
            let current_hash = phc(stored, [7; 16]).unwrap().to_string();
            for typed in legacy_forms {
                let is_match = passwords.verify(typed, Some(current_hash.clone())).await.unwrap();
                assert!(is_match, "{typed:?} opens {stored:?}");
            }
        }
    }

    #[test]
    fn dummy_hash_has_the_same_cost_as_a_real_one() {
        let dummy = PasswordHash::new(DUMMY_HASH).unwrap();
        let real = phc("correct horse", [7; 16]).unwrap();
        assert_eq!((&dummy.algorithm, &dummy.params), (&real.algorithm, &real.params));
        let lengths = |hash: &PasswordHash| {
            (hash.salt.map(|salt| salt.len()), hash.hash.map(|hash| hash.as_bytes().len()))
        };
        assert_eq!(lengths(&dummy), lengths(&real));
    }

    #[tokio::test]
    async fn full_queue_rejects_immediately() {
        let limits = Limits { password_hashes: 1, password_queue: 2, ..Limits::DEFAULT };
        let passwords = Passwords::new(&limits);
        let permits = Arc::clone(&passwords.queue).acquire_many_owned(2).await.unwrap();
        hash(&passwords, "password").await.unwrap();
        let last = Arc::clone(&passwords.queue).acquire_owned().await.unwrap();
        let error = hash(&passwords, "password").await.unwrap_err();
        assert_eq!(error.code, "too_fast");
        assert_eq!((passwords.running(), passwords.waiting()), (0, 3));
        drop((permits, last));
        hash(&passwords, "password").await.unwrap();
    }
}
