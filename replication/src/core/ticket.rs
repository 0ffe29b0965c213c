//! Tickets: sequence numbers of persist operations, and the durable watermark.

use election::{Micros, Ticket};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Tickets {
    /// The last ticket issued.
    pub(crate) issued: Ticket,
    /// Everything up to this ticket is durable.
    pub(crate) durable: Ticket,
    /// The ticket of the newest hard state.
    pub(crate) hard_state: Ticket,
    /// The time since which writes have been pending without any completing.
    waiting_since: Option<Micros>,
}

impl Tickets {
    pub(crate) const fn new(boot: Ticket) -> Self {
        Self { issued: boot, durable: boot, hard_state: boot, waiting_since: None }
    }

    pub(crate) fn issue(&mut self, now: Micros) -> Ticket {
        self.issued = Ticket(self.issued.0 + 1);
        self.waiting_since.get_or_insert(now);
        self.issued
    }

    pub(crate) fn durable_up_to(&mut self, ticket: Ticket, now: Micros) {
        assert!(ticket <= self.issued, "only an issued ticket can become durable");
        if ticket > self.durable {
            self.durable = ticket;
            self.waiting_since = (self.durable < self.issued).then_some(now);
        }
    }

    /// Whether writes have been pending for `span` without any completing.
    pub(crate) fn is_stalled(&self, now: Micros, span: Micros) -> bool {
        self.waiting_since.is_some_and(|since| now.since(since) >= span)
    }
}
