//! The findings about the nodes' clocks.

use advice::Advice;
use chat::limits::{DAY_US, SECOND_US, SHOWN_TIME_TOLERANCE_US};

use super::{Code, NodeFinding};
use crate::{
    clock::{ClockGap, FrozenTimestamps},
    peers::{ClusterView, NodeView},
};

const MINUTE_US: u64 = 60 * SECOND_US;
const HOUR_US: u64 = 60 * MINUTE_US;

pub(super) fn find(view: &ClusterView) -> Vec<NodeFinding> {
    // While the clocks differ, nobody knows whether the timestamps are ahead or the slower clock is wrong.
    let of_all = difference(view).or_else(|| view.times_stand.as_ref().map(frozen));
    view.nodes.iter().filter_map(gap).chain(of_all).collect()
}

/// Names the slowest and the fastest clock. Only a person can tell which is right.
fn difference(view: &ClusterView) -> Option<NodeFinding> {
    let clocks = || view.nodes.iter().filter_map(|node| Some((node.id, node.host_us?)));
    let times = || clocks().map(|(_, time_us)| time_us);
    let (first_us, last_us) = (times().min()?, times().max()?);
    let span_us = Some(last_us - first_us).filter(|us| *us > SHOWN_TIME_TOLERANCE_US)?;
    // Of clocks that agree, always the same one is named.
    let near = |us: u64| clocks().filter(|it| it.1.abs_diff(us) < MINUTE_US).map(|it| it.0).min();
    let (slow, fast) = (near(first_us)?, near(last_us)?);
    let units = [(DAY_US, "days"), (HOUR_US, "hours"), (MINUTE_US, "minutes")];
    let (unit_us, unit) = units.into_iter().find(|(us, _)| span_us > us * 3 / 2)?;
    let count = (span_us + unit_us / 2) / unit_us;
    let detail = format!("the clock of node {slow} is {count} {unit} behind that of node {fast}");
    Some(Code::ClocksDiffer.finding(detail, Advice::clocks_differ([slow.into(), fast.into()])))
}

fn gap(node: &NodeView) -> Option<NodeFinding> {
    let ClockGap { from, to } = node.clock_gap.as_ref()?;
    let detail = format!(
        "the clock of node {} jumped from {from} to {to}, and is not trusted yet: that takes a synchronized \
         clock, another node that agrees, or 24 hours of uptime",
        node.id
    );
    Some(Code::ClockUntrusted.finding(detail, Advice::clock_gap(node.id.into())).on(node.id))
}

fn frozen(FrozenTimestamps { since, until }: &FrozenTimestamps) -> NodeFinding {
    Code::TimestampsFrozen.finding(
        format!(
            "timestamps are frozen: the clocks were ahead and were corrected at {since}; new messages get that \
             timestamp until {until}"
        ),
        Advice::wait("messages are still delivered in order and expire by uptime, and timestamps resume automatically"),
    )
}
