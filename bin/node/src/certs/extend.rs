//! Extends a CA's life. Its key and subject stay, so the old and the new certificate verify the same nodes.

use std::path::Path;

use engine::genesis::ClusterId;
use replicated_log::certificates::authority_params;

use super::{
    Authority, decode_certificates, generation_error, is_short_lived, parse, unix_seconds,
};
use crate::NodeError;

impl Authority {
    /// Returns the text of a CA file with this CA extended, or `None` if that needs no change. Only the cluster's own CA
    /// is extended, because the life of a company's CA is not ours to decide.
    pub(crate) fn extended(
        &self,
        file: &Path,
        cluster: ClusterId,
        name: &str,
    ) -> Result<Option<String>, NodeError> {
        let text = tls_common::read_pem(file).map_err(NodeError::io("read", file))?;
        for der in decode_certificates(file, &text)? {
            let old = parse(file, &der)?;
            // Releases before 0.8.0 began a CA at the time of the setup, whose clock may have been fast.
            let is_early = old.not_before_s > unix_seconds(self.from);
            if !old.certifies(self.issuer.key()) || !(is_short_lived(old.not_after_s) || is_early) {
                continue;
            }
            let params = authority_params(cluster.0, name, self.from);
            let new = params.self_signed(self.issuer.key());
            let new = new.map_err(|error| generation_error("sign", &error))?;
            if parse(file, new.der())?.subject == old.subject {
                let text = tls_common::replace_certificate(file, &der, &new.pem());
                return text.map(Some).map_err(NodeError::io("read", file));
            }
        }
        Ok(None)
    }
}
