//! One attempt by the leader to open or continue an order, up to the certificate.

use std::time::Duration;

use chat::acme::{AcmeAttempts, AcmeCertificate, AcmeOrder, AcmeRecord};
use engine::{
    seal::{Purpose, SealError},
    service::{Service, SystemError},
};
use instant_acme::{
    Account, AuthorizationStatus, ChallengeStatus, ChallengeType, Identifier, NewAccount, NewOrder,
    Order, OrderStatus,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use replicated_log::certificates::new_key;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use tokio::time::{sleep, timeout};
use x509_parser::parse_x509_certificate;

use super::{
    authority::{Authority, Failure, Lost, describe, is_temporary},
    now_s,
    schedule::{Wanted, renewal_s},
    serving::certified_key,
};

/// Timeout of an attempt. The next one continues the same order.
const ATTEMPT_TIMEOUT: Duration = Duration::from_mins(3);
/// The first and the longest interval between requests for an order's status.
const POLL_MIN: Duration = Duration::from_millis(250);
const POLL_MAX: Duration = Duration::from_secs(5);
/// Maximum wait for the other nodes to apply the challenge.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Attempt<'a> {
    service: &'a Service,
    wanted: &'a Wanted,
    authority: &'a Authority,
    /// The record with this attempt's changes. Its revision is that of the last change that was committed.
    record: AcmeRecord,
    /// Whether the authority has refused a request to validate the challenge.
    was_refused: bool,
}

impl<'a> Attempt<'a> {
    pub(super) fn new(
        service: &'a Service,
        wanted: &'a Wanted,
        authority: &'a Authority,
        record: &AcmeRecord,
    ) -> Self {
        Self { service, wanted, authority, record: wanted.adapt(record), was_refused: false }
    }

    /// Makes the attempt and logs its result.
    pub(super) async fn run(mut self) {
        let failures = self.record.attempts.failures.saturating_add(1);
        let delay_s = self.wanted.delay_s(failures);
        // A node that cannot write to the log, for example because a disk is full, must not contact the authority.
        if self.record.order.is_none() || self.record.attempts.next_s > 0 {
            self.record.attempts.next_s = now_s(self.service) + delay_s;
            if let Err(Failure { reason, .. }) = self.save().await {
                tracing::warn!(reason, "cannot order the ACME certificate");
                return sleep(Duration::from_secs(self.wanted.retry_s)).await;
            }
        }
        let result = timeout(ATTEMPT_TIMEOUT, self.obtain()).await.unwrap_or_else(|_elapsed| {
            Err(Failure::new("the authority did not complete the order in time", Lost::Nothing))
        });
        let Err(Failure { reason, lost }) = result else {
            return tracing::info!(name = self.wanted.name, "ACME certificate issued");
        };
        let delay_s = delay_s.max(self.authority.take_retry_after_s());
        tracing::warn!(reason, retry_in_s = delay_s, "cannot order the ACME certificate");
        self.record.order.take_if(|_| lost != Lost::Nothing);
        self.record.account.take_if(|_| lost == Lost::AccountAndOrder);
        let next_s = now_s(self.service) + delay_s;
        self.record.attempts = AcmeAttempts { failures, error: reason, next_s };
        if self.save().await.is_err() {
            // The back-off is not in the log, so this leader keeps it by itself.
            sleep(Duration::from_secs(self.wanted.retry_s)).await;
        }
    }

    async fn obtain(&mut self) -> Result<(), Failure> {
        // If all nodes have been given a new seal key, the old secrets cannot be opened.
        let key = self.service.sealing_key()?.id();
        if self.record.account.take_if(|account| account.key != key).is_some() {
            self.record.order = None;
        }
        let account = self.account().await?;
        let (mut order, private_key) = self.order(&account).await?;
        let mut pause = POLL_MIN;
        loop {
            match order.state().status {
                OrderStatus::Pending => self.answer_challenge(&mut order).await?,
                OrderStatus::Ready => order.finalize_csr(&self.request(&private_key)?).await?,
                OrderStatus::Processing => {}
                OrderStatus::Valid => {
                    let chain = order.certificate().await?.unwrap_or_default();
                    return self.store(&chain, &private_key).await;
                }
                OrderStatus::Invalid => return Err(self.explain_invalid(&mut order).await),
            }
            sleep(pause).await;
            pause = (pause * 2).min(POLL_MAX);
            order.refresh().await?;
        }
    }

    async fn account(&mut self) -> Result<Account, Failure> {
        let unusable = |error| Failure::new(error, Lost::AccountAndOrder);
        if let Some(sealed) = &self.record.account {
            let credentials = self.service.unseal(Purpose::AcmeAccount, sealed)?;
            let credentials = serde_json::from_slice(&credentials).map_err(unusable)?;
            return Ok(self.authority.account().from_credentials(credentials).await?);
        }
        let contact: Vec<&str> = self.authority.contact.as_deref().into_iter().collect();
        let new = NewAccount {
            contact: &contact,
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let directory = self.wanted.directory.clone();
        let (account, credentials) = self.authority.account().create(&new, directory, None).await?;
        let credentials = serde_json::to_vec(&credentials).map_err(unusable)?;
        self.record.account = Some(self.service.seal(Purpose::AcmeAccount, &credentials)?);
        self.save().await?;
        Ok(account)
    }

    /// Returns the open order, or a new one, with the private key of its certificate in PKCS #8.
    async fn order(&mut self, account: &Account) -> Result<(Order, Vec<u8>), Failure> {
        if let Some(AcmeOrder { url, key, .. }) = &self.record.order {
            let private_key = self.service.unseal(Purpose::AcmeCertificateKey, key)?;
            return Ok((account.order(url.clone()).await?, private_key));
        }
        let identifiers = [Identifier::Dns(self.wanted.name.clone())];
        let order = account.new_order(&NewOrder::new(&identifiers)).await?;
        let private_key = new_key()?.serialize_der();
        let key = self.service.seal(Purpose::AcmeCertificateKey, &private_key)?;
        self.record.order = Some(AcmeOrder { url: order.url().to_owned(), key, challenge: None });
        // A new leader continues this order at once.
        self.record.attempts.next_s = 0;
        self.save().await?;
        Ok((order, private_key))
    }

    /// Publishes the challenge to all nodes and asks the authority to validate it, unless it is already doing so.
    async fn answer_challenge(&mut self, order: &mut Order) -> Result<(), Failure> {
        let mut authorizations = order.authorizations();
        let Some(mut authorization) = authorizations.next().await.transpose()? else {
            return Ok(());
        };
        if authorization.status != AuthorizationStatus::Pending {
            return Ok(());
        }
        let mut challenge = authorization.challenge(ChallengeType::TlsAlpn01).ok_or_else(|| {
            Failure::new("the authority does not offer the tls-alpn-01 challenge", Lost::Order)
        })?;
        if challenge.status != ChallengeStatus::Pending {
            return Ok(());
        }
        let digest = challenge.key_authorization().digest().as_ref().try_into().ok();
        if let Some(open) = self.record.order.as_mut().filter(|open| open.challenge != digest) {
            open.challenge = digest;
            self.save().await?;
        }
        // The authority may connect to any node. One that lags for longer is no reason not to try.
        drop(timeout(REPLICATION_TIMEOUT, self.replicated()).await);
        match challenge.set_ready().await {
            // The former leader may have started the validation, or it has failed already. In both cases the challenge
            // is no longer pending, and the order has the result.
            Err(instant_acme::Error::Api(problem))
                if !is_temporary(&problem) && !self.was_refused =>
            {
                self.was_refused = true;
                Ok(())
            }
            result => Ok(result?),
        }
    }

    /// Waits until every reachable node has applied what this node has.
    async fn replicated(&self) {
        let index = self.service.applied_index();
        while self.service.cluster().nodes.iter().any(|it| it.reachable && it.applied < index) {
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// Returns the certificate signing request in DER.
    fn request(&self, private_key: &[u8]) -> Result<Vec<u8>, Failure> {
        let mut params = CertificateParams::new([self.wanted.name.clone()])?;
        params.distinguished_name = DistinguishedName::new();
        Ok(params.serialize_request(&KeyPair::try_from(private_key)?)?.der().to_vec())
    }

    async fn explain_invalid(&self, order: &mut Order) -> Failure {
        let mut problem = order.state().error.clone();
        if let Some(Ok(mut authorization)) = order.authorizations().next().await
            && let Ok(authorization) = authorization.refresh().await
        {
            problem = authorization.challenges.iter().find_map(|it| it.error.clone()).or(problem);
        }
        let reason = format!(
            "the authority could not validate {name}: {}. Check that every DNS record of {name} points to a \
             running node, and that no firewall or proxy is in front of its HTTPS port",
            problem.as_ref().map_or_else(|| "no reason given".to_owned(), describe),
            name = self.wanted.name,
        );
        Failure::new(reason, Lost::Order)
    }

    /// Validates the issued chain and makes it the cluster's certificate.
    async fn store(&mut self, pem: &str, private_key: &[u8]) -> Result<(), Failure> {
        let unusable = |problem: &str| {
            Failure::new(format!("the issued certificate is unusable: {problem}"), Lost::Order)
        };
        let chain = CertificateDer::pem_slice_iter(pem.as_bytes()).map(|der| Ok(der?.to_vec()));
        let chain: Result<Vec<_>, rustls_pki_types::pem::Error> = chain.collect();
        let chain = chain.map_err(|error| unusable(&error.to_string()))?;
        certified_key(&chain, private_key, &self.wanted.name).map_err(|it| unusable(&it))?;
        let leaf = chain.first().and_then(|der| parse_x509_certificate(der).ok());
        let validity = leaf.ok_or_else(|| unusable("it is not X.509"))?.1.validity().clone();
        let [valid_from_s, expires_s] = [validity.not_before, validity.not_after]
            .map(|time| u64::try_from(time.timestamp()).unwrap_or_default());
        let certificate = AcmeCertificate {
            directory: self.wanted.directory.clone(),
            name: self.wanted.name.clone(),
            chain,
            key: self.service.seal(Purpose::AcmeCertificateKey, private_key)?,
            renew_s: renewal_s(valid_from_s, expires_s),
            expires_s,
        };
        // If the clocks say that it is already due, renewals must still not follow each other closely.
        let now_s = now_s(self.service);
        let failures = if certificate.renew_s <= now_s { u32::MAX } else { 0 };
        let next_s = now_s + self.wanted.delay_s(failures);
        let issued = AcmeRecord {
            order: None,
            certificate: Some(certificate),
            attempts: AcmeAttempts { next_s, ..AcmeAttempts::default() },
            ..self.record.clone()
        };
        let open = std::mem::replace(&mut self.record, issued);
        self.save().await.inspect_err(|_| self.record = open)
    }

    async fn save(&mut self) -> Result<(), Failure> {
        let next = AcmeRecord { revision: self.record.revision + 1, ..self.record.clone() };
        if !next.fits() {
            return Err(Failure::new("the authority's response is too large", Lost::Order));
        }
        let result = self.service.replace_acme_record(next.clone()).await;
        // A proposal that was retried through a failover is rejected as stale by its own first copy.
        if *self.service.acme_record() != next {
            result?;
        }
        self.record = next;
        Ok(())
    }
}

impl From<SealError> for Failure {
    fn from(error: SealError) -> Self {
        let is_forged = error == SealError::NotAuthentic;
        Self::new(error, if is_forged { Lost::AccountAndOrder } else { Lost::Nothing })
    }
}

impl From<SystemError> for Failure {
    fn from(error: SystemError) -> Self {
        Self::new(format!("cannot write to the log: {error}"), Lost::Nothing)
    }
}

impl From<rcgen::Error> for Failure {
    fn from(error: rcgen::Error) -> Self {
        Self::new(format!("cannot create the certificate request: {error}"), Lost::Order)
    }
}
