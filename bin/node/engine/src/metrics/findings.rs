//! The number of findings of each code.

use prometheus_client::{encoding::EncodeLabelSet, metrics::family::Family, registry::Registry};

use super::{IntGauge, count};
use crate::peers::findings::{CODES, NodeFinding};

#[derive(Clone, Debug, Default)]
pub(crate) struct FindingMetrics(Family<FindingLabels, IntGauge>);

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct FindingLabels {
    code: &'static str,
    severity: &'static str,
}

impl FindingMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let help =
            "Conditions in the cluster that need an operator; chatctl doctor has their fixes";
        registry.register("findings", help, metrics.0.clone());
        metrics
    }

    pub(crate) fn sample(&self, findings: &[NodeFinding]) {
        for &(code, severity, _) in CODES {
            let labels = FindingLabels { code, severity: severity.name() };
            let found = count(findings.iter().filter(|it| it.code == code).count());
            if found == 0 {
                self.0.remove(&labels);
            } else {
                self.0.get_or_create(&labels).set(found);
            }
        }
    }
}
