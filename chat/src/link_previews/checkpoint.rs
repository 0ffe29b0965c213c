//! Checkpoint sections for link previews.

use super::{
    LINKS_MAX, LinkPreview, MESSAGES_MAX, MessageKey, PreviewScope, QUEUE_MAX, QueuedLinks, Shown,
};
use crate::{
    checkpoint::section::{Section, all, item},
    state::State,
};

pub(crate) const SCOPE: Section = Section {
    tag: 88,
    name: "link_preview_scope",
    items: |state| {
        all(Some(state.preview_scope()).filter(|it| *it != PreviewScope::Off).into_iter())
    },
    load: |state, bytes| {
        state.link_previews.scope = item(bytes)?;
        Some(())
    },
    check: |_, _| {},
};

pub(crate) const QUEUE: Section = Section {
    tag: 89,
    name: "link_preview_queue",
    items: |state| all(state.queued_links()),
    load: |state, bytes| {
        let queued = item::<QueuedLinks>(bytes)?;
        state.accounts.get(queued.author)?;
        state.link_previews.queue.push(queued.at, queued).ok()
    },
    check: |state, policy| {
        policy.limit(state.link_previews.queue.len(), QUEUE_MAX);
        for queued in state.queued_links() {
            policy.require(
                queued.body,
                "missing_message",
                body_at(state, queued.at) == Some(queued.body),
            );
        }
    },
};

pub(crate) const SHOWN: Section = Section {
    tag: 90,
    name: "link_previews",
    items: |state| all(state.link_previews.shown.iter()),
    load: |state, bytes| {
        let (at, shown) = item::<(MessageKey, Shown)>(bytes)?;
        for file in shown.previews.iter().filter_map(|it| it.image) {
            state.files.get(file).is_none_or(|it| it.attached_to.is_none()).then_some(())?;
            state.files.change(file, |file| file.attached_to = Some(at));
            state.files.mark_link_image(file);
        }
        state.link_previews.by_age.insert(shown.message, at).is_none().then_some(())?;
        state.link_previews.shown.push(at, shown).ok()
    },
    check: |state, policy| {
        policy.limit(state.link_previews.shown.len(), MESSAGES_MAX);
        policy.require((), "over_budget", !state.exceeds_link_image_budget());
        for (&at, Shown { message, previews }) in state.link_previews.shown.iter() {
            let mut require = policy.about(message.0);
            require("missing_message", body_at(state, at).is_some());
            require("too_many", previews.len() <= LINKS_MAX);
            require("invalid_text", previews.iter().all(LinkPreview::is_valid));
        }
    },
};

fn body_at(state: &State, (id, seq): MessageKey) -> Option<u64> {
    state.conversations.get(&id).filter(|it| it.is_retained())?.posts.get(seq)?.text
}
