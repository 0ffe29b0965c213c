//! The checks of an ID token, and the claims that are taken from it and from the UserInfo endpoint.

use std::{
    collections::BTreeMap,
    time::{Duration, UNIX_EPOCH},
};

use openidconnect::{
    AdditionalClaims, ClaimsVerificationError, ClientId, IdToken, IdTokenClaims, Nonce,
    SignatureVerificationError, UserInfoClaims,
    core::{
        CoreGenderClaim, CoreIdTokenVerifier, CoreJweContentEncryptionAlgorithm,
        CoreJwsSigningAlgorithm,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Attempt, SECOND_US, Settings, discovery::Metadata};

/// The allowed difference between this cluster's clock and the provider's.
pub const CLOCK_SKEW_US: u64 = 60 * SECOND_US;
/// Maximum age of an ID token. Microsoft Entra backdates `iat` by five minutes.
pub const TOKEN_AGE_US_MAX: u64 = 300 * SECOND_US + CLOCK_SKEW_US;

const ALGORITHMS: [CoreJwsSigningAlgorithm; 2] =
    [CoreJwsSigningAlgorithm::RsaSsaPkcs1V15Sha256, CoreJwsSigningAlgorithm::EcdsaP256Sha256];

/// The claims that the standard does not define.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct OtherClaims {
    #[serde(flatten)]
    by_name: BTreeMap<String, Value>,
}

impl AdditionalClaims for OtherClaims {}

impl OtherClaims {
    /// The strings of a claim that is a list, or a single value.
    pub(crate) fn list(&self, name: &str) -> Option<Vec<String>> {
        let claim = self.by_name.get(name)?;
        let values = claim.as_array().map_or_else(|| std::slice::from_ref(claim), Vec::as_slice);
        Some(values.iter().filter_map(Value::as_str).map(str::to_owned).collect())
    }
}

pub(crate) type Token = IdToken<
    OtherClaims,
    CoreGenderClaim,
    CoreJweContentEncryptionAlgorithm,
    CoreJwsSigningAlgorithm,
>;
pub(crate) type TokenClaims = IdTokenClaims<OtherClaims, CoreGenderClaim>;
pub(crate) type UserInfo = UserInfoClaims<OtherClaims, CoreGenderClaim>;

/// A person who signed in at the provider. Only the subject identifies them: they may have chosen the other values.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Person {
    /// The `sub` claim, which is unique for the issuer.
    pub subject: String,
    /// The `preferred_username` claim.
    pub preferred_username: Option<String>,
    /// The `email` claim.
    pub email: Option<String>,
    /// The `email_verified` claim that came with it.
    pub is_email_verified: bool,
    /// The `name` claim.
    pub name: Option<String>,
    /// The values of the groups claim, if the provider sent it.
    pub groups: Option<Vec<String>>,
    /// The refresh token, if the provider sent one.
    pub refresh_token: Option<crate::RefreshToken>,
}

impl Person {
    /// Merges the claims. The ID token takes precedence.
    pub(crate) fn new(token: &TokenClaims, info: Option<&UserInfo>, groups_claim: &str) -> Self {
        let username = token.preferred_username().or_else(|| info?.preferred_username());
        let email = token.email().or_else(|| info?.email());
        let is_verified =
            token.email().map_or_else(|| info?.email_verified(), |_| token.email_verified());
        let name = token.name().or_else(|| info?.name()).and_then(|name| name.get(None));
        let groups = token.additional_claims().list(groups_claim);
        Self {
            subject: token.subject().to_string(),
            preferred_username: username.map(|username| username.to_string()),
            email: email.map(|email| email.to_string()),
            is_email_verified: is_verified == Some(true),
            name: name.map(|name| name.to_string()),
            groups: groups.or_else(|| info?.additional_claims().list(groups_claim)),
            refresh_token: None,
        }
    }
}

/// Verifies an ID token for `attempt`. The library checks signature, algorithm, `iss`, `aud`, `exp` and `nonce`.
pub(crate) fn verify<'t>(
    token: &'t Token,
    provider: &Metadata,
    settings: &Settings,
    attempt: Option<&Attempt>,
    now_us: u64,
) -> Result<&'t TokenClaims, ClaimsVerificationError> {
    let client_id = &ClientId::new(settings.client_id.clone());
    let earliest = UNIX_EPOCH + Duration::from_micros(now_us.saturating_sub(CLOCK_SKEW_US));
    // Without the client secret, the verifier cannot accept a symmetric signature.
    let (issuer, keys) = (provider.issuer().clone(), provider.jwks().clone());
    let verifier = CoreIdTokenVerifier::new_public_client(client_id.clone(), issuer, keys)
        .set_allowed_algs(ALGORITHMS)
        .set_other_audience_verifier_fn(|other| settings.trusted_audiences.contains(other))
        .set_time_fn(move || earliest.into());
    let claims = match attempt {
        Some(attempt) => token.claims(&verifier, &Nonce::new(attempt.nonce.clone()))?,
        None => token.claims(&verifier, |_: Option<&Nonce>| Ok(()))?,
    };
    let fresh_login = attempt.filter(|attempt| attempt.is_fresh_login);

    let invalid = |problem: &str| Err(ClaimsVerificationError::Other(problem.to_owned()));
    let issued_us = to_us(claims.issue_time().timestamp());
    // The age is measured from `iat`, so that it holds for a provider that backdates its claims.
    let age_us_max =
        now_us.saturating_sub(fresh_login.map_or(0, |attempt| attempt.started_us)) + CLOCK_SKEW_US;
    let is_fresh = |time_s| issued_us.saturating_sub(to_us(time_s)) <= age_us_max;
    if claims.subject().is_empty() {
        return invalid("`sub` is empty");
    }
    // With several audiences, only `azp` shows which client the token was issued to.
    let has_other_audience = claims.audiences().iter().any(|it| **it != settings.client_id);
    if claims.authorized_party().map_or(has_other_audience, |party| party != client_id) {
        return invalid("`azp` does not name this client");
    }
    if !(now_us.saturating_sub(TOKEN_AGE_US_MAX)..=now_us + CLOCK_SKEW_US).contains(&issued_us) {
        return invalid("`iat` is too old or in the future: check the clocks");
    }
    match claims.auth_time() {
        None if fresh_login.is_some() => {
            invalid("`auth_time` is missing, so a fresh sign-in is not proven: see sso.force_login")
        }
        Some(time) if fresh_login.is_some() && !is_fresh(time.timestamp()) => {
            invalid("`auth_time` is old: the provider did not ask you to sign in again")
        }
        Some(_) | None => Ok(claims),
    }
}

/// Whether newer keys could fix the error. A provider may replace a key without changing or stating its id.
pub(crate) const fn is_unknown_key(error: &ClaimsVerificationError) -> bool {
    matches!(
        error,
        ClaimsVerificationError::SignatureVerification(
            SignatureVerificationError::NoMatchingKey | SignatureVerificationError::CryptoError(_)
        )
    )
}

fn to_us(time_s: i64) -> u64 {
    u64::try_from(time_s).unwrap_or(0).saturating_mul(SECOND_US)
}
