//! What each node tells the others about itself, and the picture of the cluster made of it.
//!
//! Reports are for people: nothing that is written or committed rests on them. Each report ends with what the
//! sender's disk durably holds, which the other nodes remember (`driver/memory.rs`).

pub(crate) mod certificate;
mod core_status;
pub(crate) mod failover;
mod forks;
mod judgement;
mod scene;
pub(crate) mod standing;
mod words;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use bytes::Bytes;
use election::{Index, NodeId, StoreId, Term, VoterId};
use replication::{ClusterConfig, Member, Role, Room, Seen};
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::ToSchema;

pub use self::forks::ForkView;
pub(crate) use self::{core_status::CoreStatus, judgement::Judgement, scene::Votes};
use self::{
    failover::{FailoverReport, FenceStatus},
    forks::ReportedFork,
    judgement::judge,
    standing::Standing,
};
use crate::{
    clock::{ClockGap, TimesStand},
    level,
};

/// How many of the newest marked indexes a node keeps, to compare states with the others.
pub(crate) const MARKS_MAX: usize = 32;

/// The free space of a disk is told in steps of so many bytes, so that it is seldom news.
const SPARE_BYTES: u64 = 16 << 20;
/// While a file is moved from the log to the history it takes its size so many times.
const COPIES_OF_FILE: u64 = 3;
/// A node counts as reachable for this long after its last report.
const REACHABLE_FOR: Duration = Duration::from_millis(1_000);
/// A node that is no member waits to be admitted for this long after it last knocked.
const KNOCKED_FOR: Duration = Duration::from_secs(5);

/// One node's report of itself.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Report {
    role: ReportedRole,
    term: u64,
    leader: Option<u64>,
    commit: u64,
    applied: u64,
    durable: u64,
    hash: u64,
    version: String,
    draining: bool,
    level: u16,
    /// Entries of its log that it cannot read.
    faulty: u64,
    /// The newest index at which nodes compare their states, and the running hash there.
    mark: (u64, u64),
    /// Fields added since the first release. They follow the rest on the wire, so that each build reads as far as
    /// it knows.
    #[serde(skip)]
    later: Later,
}

/// The end of a report, which older nodes do not send.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Later {
    room: Option<ReportedRoom>,
    votes: Option<Votes>,
    /// The voters from which it hears nothing. They stand at the end of all, behind what releases before them
    /// send.
    #[serde(skip)]
    apart: Vec<u64>,
    /// How much its disk has beyond the reserve, in units of [`SPARE_BYTES`]. It follows what is apart.
    #[serde(skip)]
    spare: Option<u64>,
    /// Sent since release 0.3.0, after `spare`.
    #[serde(skip)]
    failover: Option<FailoverReport>,
    /// The disks that it found to hold another history. They are sent last.
    #[serde(skip)]
    forks: Vec<ReportedFork>,
}

/// How much room its disk has for the log.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
enum ReportedRoom {
    Enough,
    Low,
    None,
}

/// Values that travel with a report and change all the time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Aside {
    /// From a leader: what the median of the cluster's clocks shows, in microseconds since 1970.
    pub(crate) clock_us: Option<u64>,
    /// What the sender's disk durably holds.
    pub(crate) disk: Option<Seen>,
    /// The sender's clock, even if it has an unconfirmed gap, in microseconds since 1970.
    pub(crate) own_clock_us: Option<u64>,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
enum ReportedRole {
    Follower,
    Candidate,
    Leader,
    Learner,
}

/// The newest report of every node.
#[derive(Debug)]
pub(crate) struct Reports {
    me: NodeId,
    began: Instant,
    nodes: Mutex<BTreeMap<NodeId, Heard>>,
    /// The nodes that asked to be bound, with their disks, and when each last asked.
    knocked: Mutex<BTreeMap<NodeId, (StoreId, Instant)>>,
}

#[derive(Debug, Default)]
struct Heard {
    voter: Option<VoterId>,
    /// When the current link came up.
    linked: Option<Instant>,
    report: Option<(Report, Instant)>,
    /// When the node reported last, even if the link was lost since.
    last: Option<Instant>,
    /// The marks that the node reported, the newest last.
    marks: VecDeque<(u64, u64)>,
}

/// The cluster as one node sees it: the object of `GET /v1/cluster`.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct ClusterView {
    /// The cluster's name.
    pub cluster: String,
    /// The leader's number, if one is known.
    pub leader: Option<u64>,
    /// The newest term known.
    pub term: u64,
    /// How many voters elect and commit: `majority`; `pair`, `armed` (one of two may go on alone) or
    /// `fenced` (either may, with proof that the other one is off); or `solo`.
    pub mode: &'static str,
    /// The feature level: what every node is known to understand.
    pub level: u16,
    /// The maximal sets of voters whose loss at once is survived now.
    pub survives: Vec<Vec<u64>>,
    /// In so many seconds the next loss is survived, while none is now: silent nodes are left out then.
    /// Absent otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_in_s: Option<u64>,
    /// Is chat served now? A leader is known, and as many voters answer it as have to.
    pub serves: bool,
    /// The smallest sets of nodes that bring chat back when they are started. Empty while it is served, and
    /// while those who are there can go on by themselves.
    pub needs: Vec<Vec<u64>>,
    /// Voters that run with an empty or foreign data directory. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lost_disks: Vec<u64>,
    /// Chat is down and a lost disk is needed to elect a leader: see `node recover`. Absent otherwise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_recovery: bool,
    /// On so many disks an acknowledged write is, at least.
    pub copies: usize,
    /// Which losses are survived, or what to do while nothing is served, in one sentence.
    pub summary: String,
    /// Every node of the configuration.
    pub nodes: Vec<NodeView>,
    /// Nodes that have the cluster's certificate and wait to be admitted.
    pub joiners: Vec<u64>,
    /// Members whose disks hold another history than the node that answers. Absent when there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub forks: Vec<ForkView>,
    /// Clocks were wrong, and the times of new messages stand until they have caught up with log time.
    /// Absent while times go on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub times_stand: Option<TimesStand>,
    /// The one address of the team, whose name leads to all nodes: links begin with it. Absent when there is
    /// none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub public: Option<String>,
    /// What is wrong with the certificates that the node that answers was given. New ones that cannot be used
    /// leave those before in use. Absent when all is well.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate_fault: Option<String>,
    /// The public certificate of the node that answers. Absent when it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub public_certificate: Option<certificate::PublicCertificate>,
    /// The build of the web page that the node that answers has: an open page of another build is outdated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page: Option<&'static str>,
}

/// One node of a [`ClusterView`].
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub struct NodeView {
    /// Its number.
    pub id: u64,
    /// `leader`, `follower`, `candidate`, `learner` or `absent`.
    pub role: &'static str,
    /// Its part in the configuration: `voter`, `learner`, or `known` (rejoins when it returns).
    pub part: &'static str,
    /// Was it asked to lead no more?
    pub draining: bool,
    /// Has it reported within the last second?
    pub reachable: bool,
    /// The newest term it knows.
    pub term: u64,
    /// Its commit index.
    pub commit: u64,
    /// The newest index that its fold has applied.
    pub applied: u64,
    /// The newest index of its log that is fsynced.
    pub durable: u64,
    /// Entries of its log that it cannot read, and repairs from the others.
    pub faulty: u64,
    /// The room that its disk has for the log, beside `storage.reserve_bytes`: `enough`; `low` (it leads
    /// no more, and takes what a leader with room took); `none` (it takes nothing). Null while that is
    /// not known.
    pub room: Option<&'static str>,
    /// Entries between the cluster's commit index and its fold.
    pub lag: u64,
    /// Its version.
    pub version: String,
    /// The newest feature level that its version understands; 0 while it is absent.
    pub level: u16,
    /// The running hash of its state, in hex, at `hash_index`.
    pub hash: String,
    /// Where the hash was taken.
    pub hash_index: u64,
    /// Its disk, by the number drawn when it was first started, in hex; none while that is not known.
    /// With another disk it is another node: what the old one had promised counts no more.
    pub disk: Option<String>,
    /// Its public address.
    pub client: String,
    /// The state of its fence command. Absent if it has none, is unreachable, or is older than 0.3.0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fence: Option<FenceStatus>,
    /// An unconfirmed jump of its clock. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_gap: Option<ClockGap>,
}

impl Report {
    /// This node's report; `folded` is the newest applied index with the running hash there, and `mark` the
    /// newest at which nodes compare.
    pub(crate) fn of(
        view: &CoreStatus,
        (durable, draining): (Index, bool),
        folded: (u64, u64),
        mark: (u64, u64),
    ) -> Self {
        let (applied, hash) = folded;
        Self {
            role: match view.role {
                Role::Follower => ReportedRole::Follower,
                Role::PreCandidate | Role::Candidate => ReportedRole::Candidate,
                Role::Leader => ReportedRole::Leader,
                Role::Learner => ReportedRole::Learner,
            },
            term: view.term.0,
            leader: view.leader.map(|node| node.0),
            commit: view.commit.0,
            applied,
            durable: durable.0,
            hash,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            level: level::understood(),
            draining,
            faulty: 0,
            mark,
            later: Later {
                room: Some(match view.room {
                    Room::Enough => ReportedRoom::Enough,
                    Room::Low => ReportedRoom::Low,
                    Room::None => ReportedRoom::None,
                }),
                ..Later::default()
            },
        }
    }

    /// This report, in a node that knows who votes, and hears nothing from some of them.
    pub(crate) fn knowing(mut self, votes: Votes, apart: Vec<u64>) -> Self {
        (self.later.votes, self.later.apart) = (Some(votes), apart);
        self
    }

    /// This report, in a node whose disk has so much beyond its reserve.
    pub(crate) const fn sparing(mut self, bytes: u64) -> Self {
        self.later.spare = Some(bytes / SPARE_BYTES);
        self
    }

    /// This report, in a node that cannot read this many entries of its log.
    pub(crate) fn lacking(self, faulty: u64) -> Self {
        Self { faulty, ..self }
    }

    /// The report as bytes, followed by the values that are no news by themselves.
    pub(crate) fn encode(&self, aside: Aside) -> Bytes {
        let whole = postcard::to_allocvec(&(self, &self.later, aside.clock_us)).and_then(|bytes| {
            let bytes = aside.disk.unwrap_or_default().append_to(bytes);
            let bytes = postcard::to_extend(&(&self.later.apart, self.later.spare), bytes)?;
            postcard::to_extend(
                &(&self.later.failover, aside.own_clock_us, &self.later.forks),
                bytes,
            )
        });
        // Plain numbers and a short text always encode.
        whole.unwrap_or_default().into()
    }

    /// Read what a peer sent. An older node says less, and a newer one may say more.
    fn decode(bytes: &[u8]) -> Option<(Self, Aside)> {
        let (report, rest) = postcard::take_from_bytes::<Self>(bytes).ok()?;
        let Ok(((later, clock_us), rest)) = postcard::take_from_bytes::<(Later, _)>(rest) else {
            return Some((report, Aside::default()));
        };
        let (disk, rest) = Seen::read_from(rest).unzip();
        let apart = rest.and_then(|rest| postcard::take_from_bytes(rest).ok());
        let (apart, rest) = apart.unwrap_or_default();
        let (spare, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let ((failover, own_clock_us, forks), _newer) =
            postcard::take_from_bytes(rest).unwrap_or_default();
        let later = Later { apart, spare, failover, forks, ..later };
        Some((Self { later, ..report }, Aside { clock_us, disk, own_clock_us }))
    }
}

impl Reports {
    /// No reports yet.
    pub(crate) fn new(me: NodeId) -> Self {
        let began = Instant::now();
        Self { me, began, nodes: Mutex::default(), knocked: Mutex::default() }
    }

    /// This node's own report.
    pub(crate) fn own(&self, report: Report) {
        self.nodes().entry(self.me).or_default().report = Some((report, Instant::now()));
    }

    /// Does this node's own report say anything new?
    pub(crate) fn is_news(&self, report: &Report) -> bool {
        let nodes = self.nodes();
        let told = nodes.get(&self.me).and_then(|heard| heard.report.as_ref());
        told.is_none_or(|(told, _)| told != report)
    }

    /// A peer connected under this identity.
    pub(crate) fn connected(&self, voter: VoterId) {
        let mut nodes = self.nodes();
        let heard = nodes.entry(voter.node).or_default();
        (heard.voter, heard.linked) = (Some(voter), Some(Instant::now()));
    }

    /// The link to a peer was lost: it is not reachable until it reports again.
    pub(crate) fn lost(&self, node: NodeId) {
        if let Some(heard) = self.nodes().get_mut(&node) {
            *heard = Heard { last: heard.last, ..Heard::default() };
        }
    }

    /// A peer reported. A report that cannot be read is ignored: a newer version may have sent it. Gives the
    /// values beside the report; an older version sends none.
    pub(crate) fn heard(&self, node: NodeId, bytes: &[u8]) -> Option<Aside> {
        let (report, aside) = Report::decode(bytes)?;
        let mut nodes = self.nodes();
        let heard = nodes.entry(node).or_default();
        if report.mark.0 > 0 && heard.marks.back() != Some(&report.mark) {
            heard.marks.push_back(report.mark);
            if heard.marks.len() > MARKS_MAX {
                heard.marks.pop_front();
            }
        }
        let now = Instant::now();
        (heard.report, heard.last) = (Some((report, now)), Some(now));
        Some(aside)
    }

    /// Compare this node's states with those that these voters reported.
    pub(crate) fn judge(&self, own: &[(u64, u64)], voters: &[NodeId]) -> Judgement {
        let nodes = self.nodes();
        let at = |node: NodeId, index: u64| {
            let marks = &nodes.get(&node)?.marks;
            marks.iter().rev().find(|mark| mark.0 == index).map(|mark| mark.1)
        };
        let judgements = own.iter().rev().map(|&(index, hash)| {
            let reported: Vec<u64> = voters
                .iter()
                .filter_map(|node| if *node == self.me { Some(hash) } else { at(*node, index) })
                .collect();
            judge(index, hash, &reported, voters.len())
        });
        judgements.max_by_key(Judgement::severity).unwrap_or(Judgement::Agrees)
    }

    /// A node asked to be bound; it may be none of the cluster yet.
    pub(crate) fn knocked(&self, id: VoterId) {
        let mut knocked = self.knocked.lock().unwrap_or_else(PoisonError::into_inner);
        knocked.retain(|_, (_, when)| when.elapsed() < KNOCKED_FOR);
        knocked.insert(id.node, (id.store, Instant::now()));
    }

    /// Does the node say that it leads no more? None when it was not heard.
    pub(crate) fn is_draining(&self, node: NodeId) -> Option<bool> {
        let nodes = self.nodes();
        let heard = nodes.get(&node).and_then(|heard| heard.report.as_ref());
        heard.map(|(report, _)| report.draining)
    }

    /// A node that is there and has no room for a file of so many bytes, if there is one.
    pub(crate) fn lacks_room_for(&self, bytes: u64, config: &ClusterConfig) -> Option<NodeId> {
        let nodes = self.nodes();
        let is_short = |member: &&Member| {
            let report = nodes.get(&member.node).and_then(|heard| heard.report.as_ref());
            let recent = report.filter(|(_, when)| when.elapsed() < REACHABLE_FOR);
            let spare = recent.and_then(|(report, _)| report.later.spare);
            spare.is_some_and(|spare| spare * SPARE_BYTES < bytes.saturating_mul(COPIES_OF_FILE))
        };
        config.voters.iter().chain(&config.learners).find(is_short).map(|member| member.node)
    }

    /// The peers to report to.
    pub(crate) fn audience(&self) -> Vec<VoterId> {
        self.nodes().values().filter_map(|heard| heard.voter).collect()
    }

    /// The picture of the cluster.
    pub(crate) fn picture(&self, cluster: &str, view: &CoreStatus) -> ClusterView {
        let nodes = self.nodes();
        let recent = |member: &Member| {
            let heard = nodes.get(&member.node)?;
            // An empty disk that waits to take the place of a lost one is not that one.
            let is_other = heard.voter.is_some_and(|voter| is_other(member, voter.store));
            let (report, when) = heard.report.as_ref().filter(|_| !is_other)?;
            (member.node == self.me || when.elapsed() < REACHABLE_FOR).then_some(report)
        };
        let members =
            || view.config.voters.iter().chain(&view.config.learners).chain(&view.config.known);
        let commit =
            members().filter_map(recent).map(|report| report.commit).fold(view.commit.0, u64::max);
        let scene = self.scene(&nodes, view);
        let standing = scene.standing();
        let Standing { serves, copies, survives, ready_in_s, needs, summary, .. } = standing;
        let forks = forks::known(&nodes, &view.config);
        ClusterView {
            cluster: cluster.to_owned(),
            leader: view.leader.map(|node| node.0),
            term: view.term.0,
            mode: scene.voting.mode_name(),
            level: view.level,
            survives,
            ready_in_s,
            serves,
            needs,
            lost_disks: scene.lost_disks.clone(),
            needs_recovery: standing.needs_recovery,
            copies,
            summary: forks::with_warning(summary, &forks),
            forks,
            nodes: members()
                .map(|member| NodeView {
                    part: part(&view.config, &scene.voting.voters, member),
                    ..node_view(member, recent(member), (view.term, commit))
                })
                .collect(),
            joiners: self.joiners(&view.config),
            times_stand: None,
            public: None,
            certificate_fault: None,
            public_certificate: None,
            page: None,
        }
    }

    /// How the cluster stands, as far as this node knows.
    pub(super) fn standing(&self, view: &CoreStatus) -> Standing {
        self.scene(&self.nodes(), view).standing()
    }

    fn joiners(&self, config: &ClusterConfig) -> Vec<u64> {
        let knocked = self.knocked.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = knocked.iter().filter(|(_, (_, when))| when.elapsed() < KNOCKED_FOR);
        let waits = |node: NodeId, store: StoreId| {
            config.member(node).is_none_or(|member| is_other(member, store))
        };
        let waiting = recent.filter(|(node, (store, _))| waits(**node, *store));
        waiting.map(|(node, _)| node.0).collect()
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<NodeId, Heard>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Does the configuration name another disk than this one?
fn is_other(member: &Member, store: StoreId) -> bool {
    member.store.is_some_and(|named| named != store)
}

/// How a member does, beside the newest term and commit index known.
fn node_view(member: &Member, report: Option<&Report>, (term, commit): (Term, u64)) -> NodeView {
    let role = match report.map(|report| report.role) {
        None => "absent",
        // A node that led an older term leads no more, though it may not know yet.
        Some(ReportedRole::Leader) if report.is_some_and(|report| report.term == term.0) => {
            "leader"
        }
        Some(ReportedRole::Follower | ReportedRole::Leader) => "follower",
        Some(ReportedRole::Candidate) => "candidate",
        Some(ReportedRole::Learner) => "learner",
    };
    let applied = report.map_or(0, |report| report.applied);
    let failover = report.and_then(|report| report.later.failover.as_ref());
    NodeView {
        id: member.node.0,
        role,
        part: "voter",
        draining: report.is_some_and(|report| report.draining),
        reachable: report.is_some(),
        term: report.map_or(0, |report| report.term),
        commit: report.map_or(0, |report| report.commit),
        applied,
        durable: report.map_or(0, |report| report.durable),
        faulty: report.map_or(0, |report| report.faulty),
        room: report.and_then(|report| report.later.room).map(|room| match room {
            ReportedRoom::Enough => "enough",
            ReportedRoom::Low => "low",
            ReportedRoom::None => "none",
        }),
        lag: commit.saturating_sub(applied),
        version: report.map_or_else(String::new, |report| report.version.clone()),
        level: report.map_or(0, |report| report.level),
        hash: report.map_or_else(String::new, |report| format!("{:016x}", report.hash)),
        hash_index: applied,
        disk: member.store.map(|store| format!("{:032x}", store.0)),
        client: member.client.clone(),
        fence: failover.and_then(|failover| failover.fence.clone()),
        clock_gap: failover.and_then(|failover| failover.clock_gap.clone()),
    }
}

/// The member's part in the configuration, by those who vote in the newest one.
fn part(config: &ClusterConfig, voters: &[u64], member: &Member) -> &'static str {
    if voters.contains(&member.node.0) {
        "voter"
    } else if config.learners.contains(member) {
        "learner"
    } else {
        "known"
    }
}

/// The nodes whose last report is such.
fn reported(nodes: &BTreeMap<NodeId, Heard>, is_such: impl Fn(&Report) -> bool) -> Vec<u64> {
    let told = |heard: &Heard| heard.report.as_ref().is_some_and(|(report, _)| is_such(report));
    nodes.iter().filter(|(_, heard)| told(heard)).map(|(node, _)| node.0).collect()
}

#[cfg(test)]
mod tests;
