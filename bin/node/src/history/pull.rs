//! Taking a checkpoint from other nodes: the world around [`Transfer`].

use std::time::{Duration, Instant};

use election::VoterId;
use replication::{Committed, Given, Lane, Next, Transfer, Want, codec::Packet};

use super::{Keeper, StateError, start::read_state};

/// How long a question may be under way before another node is asked.
pub(crate) const ANSWER_MAX: Duration = Duration::from_secs(10);
/// How often the thread looks whether the link to the asked node was lost.
const LINK_CHECK: Duration = Duration::from_millis(100);
/// The pause after an answer that brought nothing.
const PAUSE: Duration = Duration::from_millis(100);

/// Say what is live by the checkpoint that has come.
pub(crate) fn sift(transfer: &mut Transfer) -> Result<(), StateError> {
    let (head, state) = read_state(|offset, bytes_max| transfer.checkpoint(offset, bytes_max))?;
    transfer.sifted(&head, state.live().collect());
    Ok(())
}

impl Keeper {
    /// Says whether there is a newer checkpoint now: not when stopped, and not when no connected node gives any.
    /// The core asks again while one is still needed.
    pub(super) fn pull(&self, from: VoterId, committed: Committed) -> Result<bool, StateError> {
        let begun = Instant::now();
        tracing::info!(leader = %from.node, "the log is too far behind: taking a checkpoint");
        let mut transfer = Transfer::new(self.parts.store.clone(), committed);
        let (mut peer, mut refusals) = (from, 0);
        while !self.stops() {
            match transfer.go_on()? {
                Next::Done => {
                    let index = self.parts.store.archive.upto();
                    tracing::info!(index, took = ?begun.elapsed(), "a checkpoint has come");
                    return Ok(true);
                }
                Next::Sift => sift(&mut transfer)?,
                Next::Forked(fork) => {
                    self.shared.desk().fork = Some((peer, fork));
                    break;
                }
                Next::Ask(want) => {
                    if self.ask(peer, want).map_or(Ok(false), |given| transfer.take(given))? {
                        // Only an answer with bytes counts as help: a node may name a checkpoint that it cannot
                        // read whole.
                        refusals = if want == Want::Checkpoint { refusals } else { 0 };
                        continue;
                    }
                    refusals += 1;
                    if refusals > self.parts.reports.audience().len() {
                        break;
                    }
                    transfer.leave()?;
                    peer = self.next_peer(peer).unwrap_or(from);
                    self.rest(PAUSE);
                }
            }
        }
        transfer.leave()?;
        Ok(false)
    }

    /// The answer, if there is one in time.
    pub(super) fn ask(&self, peer: VoterId, want: Want) -> Option<Given> {
        let mut desk = self.shared.desk();
        (desk.asked, desk.given) = (Some(want), None);
        self.parts.transport.send(peer, Lane::Bulk, Packet::Want(want));
        let until = Instant::now() + ANSWER_MAX;
        let is_up = || self.parts.reports.audience().contains(&peer);
        while desk.given.is_none() && !desk.stops && Instant::now() < until && is_up() {
            desk = self.shared.wait(desk, LINK_CHECK);
        }
        desk.asked = None;
        desk.given.take()
    }

    /// The connected peer after this one, in a circle.
    fn next_peer(&self, peer: VoterId) -> Option<VoterId> {
        let peers = self.parts.reports.audience();
        peers.iter().find(|next| next.node > peer.node).or_else(|| peers.first()).copied()
    }
}
