//! The highest node id that the cluster has had. The membership forgets a removed node, and a new node with its id
//! could be mistaken for it.

use crate::{
    checkpoint::section::{Section, all, item},
    rejection::Rejection,
    state::State,
};

impl State {
    pub(crate) fn record_node_id(&mut self, id: u64) -> Result<(), Rejection> {
        (id > 0).ok_or(Rejection::Malformed)?;
        self.highest_node_id = self.highest_node_id.max(id);
        Ok(())
    }

    /// The highest node id that was recorded, or 0. A current member may have a higher one.
    #[must_use]
    pub const fn highest_node_id(&self) -> u64 {
        self.highest_node_id
    }
}

pub(crate) const HIGHEST_NODE_ID: Section = Section {
    tag: 101,
    name: "highest_node_id",
    items: |state| all(Some(state.highest_node_id).filter(|it| *it > 0).into_iter()),
    load: |state, bytes| {
        state.highest_node_id = item::<u64>(bytes)?;
        Some(())
    },
    check: |_, _| {},
};
