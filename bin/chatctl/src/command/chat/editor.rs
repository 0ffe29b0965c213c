//! The draft at the prompt, with its history and completion. `tui-input` does the editing.

use std::{collections::VecDeque, mem};

use chat::{limits::TEXT_BYTES_MAX, normalize};
use tui_input::{Input, InputRequest};

use super::names::Names;

/// Maximum size of a draft. It exceeds that of a message, so that a paste can be shortened.
pub(super) const DRAFT_BYTES_MAX: usize = 4 * TEXT_BYTES_MAX;
/// Lines that Up can recall.
const HISTORY_MAX: usize = 1_000;

#[derive(Default)]
pub(super) struct LineEditor {
    input: Input,
    /// Submitted lines, newest first.
    history: VecDeque<String>,
    /// The position in the history, and the draft that it has replaced.
    recalled: Option<(usize, String)>,
    completion: Option<Completion>,
}

/// The candidates that Tab cycles through, and the text around them.
struct Completion {
    before: String,
    candidates: VecDeque<String>,
    after: String,
}

impl LineEditor {
    pub(super) fn text(&self) -> &str {
        self.input.value()
    }

    /// The text before and after the cursor.
    pub(super) fn halves(&self) -> (&str, &str) {
        let text = self.text();
        text.split_at(text.char_indices().nth(self.input.cursor()).map_or(text.len(), |(at, _)| at))
    }

    /// Applies an edit, unless the draft would become too long.
    pub(super) fn edit(&mut self, request: InputRequest) {
        let before = self.input.clone();
        self.completion = None;
        self.input.handle(request);
        if self.text().len() > DRAFT_BYTES_MAX {
            self.input = before;
        }
    }

    /// Inserts all of the text, or returns false.
    pub(super) fn paste(&mut self, text: &str) -> bool {
        let fits = self.text().len() + text.len() <= DRAFT_BYTES_MAX;
        if fits {
            let (before, after) = self.halves();
            let (before, after) = (format!("{before}{}", normalize::text(text)), after.to_owned());
            self.completion = None;
            self.replace(&before, &after);
        }
        fits
    }

    /// Moves the draft into the history.
    pub(super) fn clear(&mut self) {
        let text = self.input.value_and_reset();
        // The draft that a recalled line has replaced was never sent.
        if let Some((_, draft)) = self.recalled.take() {
            self.remember(draft);
        }
        self.completion = None;
        self.remember(text);
    }

    /// Makes this the line that Up recalls first.
    pub(super) fn remember(&mut self, line: String) {
        if line.trim().is_empty() {
            return;
        }
        self.history.retain(|known| *known != line);
        self.history.push_front(line);
        self.history.truncate(HISTORY_MAX);
    }

    pub(super) fn recall_older(&mut self) {
        let at = self.recalled.as_ref().map_or(0, |(at, _)| at + 1);
        let Some(line) = self.history.get(at).cloned() else { return };
        let draft = self.recalled.take().map_or_else(|| self.text().to_owned(), |(_, draft)| draft);
        (self.recalled, self.completion) = (Some((at, draft)), None);
        self.replace(&line, "");
    }

    pub(super) fn recall_newer(&mut self) {
        let Some((at, draft)) = self.recalled.take() else { return };
        let line = match at.checked_sub(1) {
            Some(at) => {
                self.recalled = Some((at, draft));
                self.history.get(at).cloned().unwrap_or_default()
            }
            None => draft,
        };
        self.completion = None;
        self.replace(&line, "");
    }

    /// Completes the word before the cursor, or replaces the last completion by the next or the previous one.
    pub(super) fn complete(&mut self, names: &Names, is_forward: bool) {
        let is_repeated = self.completion.is_some();
        let Some(mut completion) = self.completion.take().or_else(|| self.candidates(names)) else {
            return;
        };
        if !is_forward {
            completion.candidates.rotate_right(1);
        } else if is_repeated {
            completion.candidates.rotate_left(1);
        }
        let Completion { before, candidates, after } = &completion;
        self.replace(&format!("{before}{} ", candidates[0]), after);
        self.completion = Some(completion);
    }

    fn candidates(&self, names: &Names) -> Option<Completion> {
        let (head, after) = self.halves();
        let (before, candidates) = names.complete(head);
        let after = after.strip_prefix(' ').unwrap_or(after).to_owned();
        let completion =
            Completion { before: before.to_owned(), candidates: candidates.into(), after };
        (!completion.candidates.is_empty()).then_some(completion)
    }

    fn replace(&mut self, before: &str, after: &str) {
        let input = mem::take(&mut self.input).with_value(format!("{before}{after}"));
        self.input = input.with_cursor(before.chars().count());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_paste_is_inserted_whole_or_not_at_all() {
        let mut editor = LineEditor::default();
        assert!(editor.paste("漢字"));
        editor.edit(InputRequest::GoToPrevChar);
        assert!(editor.paste("a\r\nb\rc"));
        assert_eq!(editor.halves(), ("漢a\nb\nc", "字"));
        let room = DRAFT_BYTES_MAX - editor.text().len();
        assert!(!editor.paste(&"x".repeat(room + 1)));
        assert!(editor.paste(&"x".repeat(room)));
        editor.edit(InputRequest::InsertChar('y'));
        assert_eq!(editor.text().len(), DRAFT_BYTES_MAX);
    }

    #[test]
    fn the_history_is_limited_and_keeps_the_draft() {
        let mut editor = LineEditor::default();
        (0..=HISTORY_MAX).for_each(|number| editor.remember(number.to_string()));
        editor.paste("draft");
        (0..=HISTORY_MAX).for_each(|_| editor.recall_older());
        assert_eq!(editor.text(), "1");
        (0..=HISTORY_MAX).for_each(|_| editor.recall_newer());
        assert_eq!(editor.text(), "draft");
        editor.recall_older();
        editor.clear();
        (0..2).for_each(|_| editor.recall_older());
        assert_eq!(editor.text(), "draft");
    }

    #[test]
    fn tab_cycles_through_the_candidates() {
        let mut names = Names::default();
        names.add('@', "bob");
        names.add('@', "bonnie");
        let mut editor = LineEditor::default();
        editor.paste("ask @Bo now");
        (0..4).for_each(|_| editor.edit(InputRequest::GoToPrevChar));
        for (is_forward, name) in
            [(true, "bob"), (true, "bonnie"), (true, "bob"), (false, "bonnie")]
        {
            editor.complete(&names, is_forward);
            assert_eq!(editor.halves(), (format!("ask @{name} ").as_str(), "now"));
        }
        editor.edit(InputRequest::InsertChar('x'));
        editor.complete(&names, true);
        assert_eq!(editor.text(), "ask @bonnie xnow");
    }
}
