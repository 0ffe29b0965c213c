//! The generator as the cluster simulator uses it, beside other clients.

use chat::{Body, State};
use fastrand::Rng;

use crate::{draw::Draw, focus::Known};

const ACCOUNTS_MIN: usize = 3;

/// Ordinary members who send random commands. They address only each other and their own conversations.
#[derive(Debug, Default)]
pub struct Members(Known);

impl Members {
    /// Draws a command from one node's state, which may be behind.
    #[must_use]
    pub fn draw(&self, state: &State, now_us: u64, seed: u64) -> Body {
        let (known, mut rng) = (&self.0, Rng::with_seed(seed));
        let focus = known.focus(state, 0, &mut rng);
        let mut draw = Draw {
            state,
            known,
            favored: 0,
            focus,
            now_us,
            rng,
            kinds: Vec::new(),
            path: Vec::new(),
        };
        if known.accounts.len() < ACCOUNTS_MIN {
            Body::Register(draw.register())
        } else {
            draw.body()
        }
    }

    /// Takes note of what one of these commands has just created in `state`.
    pub fn applied(&mut self, state: &State) {
        self.0.update(state);
    }
}
