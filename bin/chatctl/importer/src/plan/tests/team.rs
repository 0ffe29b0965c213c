//! A state machine with an owner who imports.

use std::ops::{ControlFlow, Range};

use chat::{
    AccountId, Action, Body, Command, CommandResponse, Genesis, Register, Registration, RequestId,
    SessionId, State,
    import::{
        Earlier, ImportAction, ImportStatus, ImportStep, NewMessage, Origin, SourcedStep, Step,
    },
    limits::{NEWEST_LEVEL, PAGE_MAX},
};

use crate::{
    archive::Export,
    error::ImportError,
    plan::{Assigned, Plan},
};

/// The time of the leader's clock, which stands still: 1 January 2030.
pub(super) const NOW_US: u64 = 1_893_456_000_000_000;

pub(super) struct Team {
    pub(super) state: State,
    /// False to import as version 0.3.0 did.
    pub(super) has_sources: bool,
    owner: &'static str,
    pub(super) account: AccountId,
    session: SessionId,
}

impl Team {
    pub(super) fn new(owner: &'static str) -> Self {
        let invite = Some([1; 32]);
        let mut state =
            State::new(Genesis { owner_token_hash: invite, registration: Registration::Open });
        state.pass_level(1, NEWEST_LEVEL);
        let (name, password_hash) = (owner.to_owned(), "$hash".to_owned());
        let register = Register { name, password_hash, invite, token_hash: [2; 32] };
        let response = apply(&mut state, Body::Register(register));
        let CommandResponse::Registered { account, session, .. } = response else {
            panic!("{response:?}")
        };
        Self { state, has_sources: true, owner, account, session }
    }

    /// Applies all steps without uploading any file, and returns the messages among them.
    pub(super) fn import(&mut self, plan: &mut Plan, export: &mut dyn Export) -> Vec<NewMessage> {
        self.import_until(plan, export, u64::MAX)
    }

    /// Begins or resumes an import, and stops before the step with the number `end`.
    pub(super) fn import_until(
        &mut self,
        plan: &mut Plan,
        export: &mut dyn Export,
        end: u64,
    ) -> Vec<NewMessage> {
        let account = self.account;
        self.continue_with(plan, export).unwrap();
        self.act(Action::Import(ImportAction::Begin { digest: plan.digest() }));
        let ImportStatus { id: import, began_us, .. } = self.state.import_status(account).unwrap();
        let (mut numbers, mut messages) = (0..end, Vec::new());
        if !plan.account_steps(import, self.owner).into_iter().all(|it| self.step(&mut numbers, it))
        {
            return messages;
        }
        let accounts = all(|skip| self.state.imported_accounts(account, skip, PAGE_MAX).unwrap());
        if !plan
            .conversation_steps(import, &accounts, |_| true)
            .into_iter()
            .all(|it| self.step(&mut numbers, it))
        {
            return messages;
        }
        let conversations =
            all(|skip| self.state.imported_conversations(account, skip, PAGE_MAX).unwrap());
        let assigned =
            Assigned { accounts, conversations, began_us, import, earlier: self.earlier() };
        plan.history_steps(export, &assigned, &mut |pending| {
            let step = pending.complete(|_file| None);
            if let Step::Message(message) = &step.0 {
                messages.push(message.clone());
            }
            if self.step(&mut numbers, step) {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })
        .unwrap();
        let status = self.state.import_status(account).unwrap();

        if self.step(&mut numbers, (Step::Finish, Origin::default()))
            && plan.matches().conversations.iter().all(Option::is_none)
        {
            assert_eq!((status.next_step + 1, status.skipped_messages), (plan.summary().steps, 0));
        }
        messages
    }

    /// Matches a plan with the earlier imports.
    pub(super) fn continue_with(
        &self,
        plan: &mut Plan,
        export: &dyn Export,
    ) -> Result<(), ImportError> {
        let applied = self.state.import_status(self.account).map_or(0, |it| it.next_step);
        plan.continue_after(&self.earlier(), export.directory(), self.owner, applied)
    }

    pub(super) fn earlier(&self) -> Vec<Earlier> {
        self.state.earlier_imports(self.account, 0, usize::MAX).unwrap()
    }

    pub(super) fn act(&mut self, action: Action) {
        apply(&mut self.state, Body::Act { account: self.account, session: self.session, action });
    }

    /// Applies a step with the next of `numbers`. Returns false if there is none.
    fn step(&mut self, numbers: &mut Range<u64>, (step, origin): SourcedStep) -> bool {
        let (account, session) = (self.account, self.session);
        let Some(number) = numbers.next() else { return false };
        let import = self.state.import_status(account).unwrap().id;
        let step = Box::new(ImportStep { account, session, import, number, step });
        apply(
            &mut self.state,
            if self.has_sources {
                Body::SourcedImport(step, Box::new(origin))
            } else {
                Body::Import(step)
            },
        );
        true
    }
}

fn apply(state: &mut State, body: Body) -> CommandResponse {
    let index = state.applied() + 1;
    let command = Command::new(RequestId::new(NOW_US / 1_000, index.into()), body);
    let command = Command::decode(&command.encode()).unwrap();
    let outcome = state.apply(index, NOW_US, &command).outcome;
    outcome.unwrap_or_else(|rejection| panic!("{rejection:?}: {command:?}")).response
}

fn all<T>(page: impl Fn(u64) -> Vec<T>) -> Vec<T> {
    let pages = (0..).step_by(PAGE_MAX).map(page);
    pages.take_while(|page| !page.is_empty()).flatten().collect()
}
