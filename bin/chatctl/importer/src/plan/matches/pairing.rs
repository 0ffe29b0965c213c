//! One-to-one matching: rules accept candidates from the strongest evidence to the weakest.

use std::collections::{BTreeMap, BTreeSet};

use chat::import::Earlier;

use crate::{error::ImportError, mapping::Decision};

/// The candidate pairs of a position in the roster and one in `olds`, each with its evidence `E`.
pub(super) struct Pairing<'a, E> {
    olds: &'a [&'a Earlier],
    /// The mapping's entry for each position in the roster.
    decisions: Vec<&'a Decision>,
    candidates: BTreeMap<(usize, usize), E>,
    found: Vec<Option<usize>>,
    /// The ids of the earlier ones that are matched.
    taken: BTreeSet<u64>,
    /// The entries of the mapping that cannot be followed.
    problems: Vec<(usize, String)>,
}

/// The name of an earlier account or conversation in the mapping. A deleted channel has only its id.
fn label(old: &Earlier) -> String {
    if old.name.is_empty() { old.id.to_string() } else { old.name.clone() }
}

pub(super) fn is_named(old: &Earlier, text: &str) -> bool {
    if old.name.is_empty() { text.parse() == Ok(old.id) } else { text == old.name }
}

impl<'a, E: Default> Pairing<'a, E> {
    /// Starts with the pairs that `same_ids` and the mapping give.
    pub(super) fn new(
        olds: &'a [&'a Earlier],
        decisions: Vec<&'a Decision>,
        same_ids: impl Iterator<Item = (usize, usize)>,
    ) -> Self {
        let (mut found, mut problems) = (vec![None; decisions.len()], Vec::new());
        let mut taken = BTreeSet::new();
        for (new, old) in same_ids {
            found[new] = Some(old);
            taken.insert(olds[old].id);
        }
        for (new, decision) in decisions.iter().enumerate() {
            let Some(text) = &decision.same_as else { continue };
            let problem = match (olds.iter().position(|old| is_named(old, text)), found[new]) {
                (None, _) => "no earlier import of this workspace has brought it",
                (Some(old), Some(known)) if olds[old].id == olds[known].id => continue,
                (Some(_), Some(_)) => "its id belongs to another one",
                (Some(old), None) if taken.insert(olds[old].id) => {
                    found[new] = Some(old);
                    continue;
                }
                (Some(_), None) => "another entry continues it",
            };
            problems.push((new, format!("cannot be the same as {text:?}: {problem}")));
        }
        Self { olds, decisions, candidates: BTreeMap::new(), found, taken, problems }
    }

    /// Records evidence for a pair, unless the mapping rules it out.
    pub(super) fn note(&mut self, new: usize, old: usize, change: impl FnOnce(&mut E)) {
        if !self.decisions[new].not_same_as.iter().any(|text| is_named(self.olds[old], text)) {
            change(self.candidates.entry((new, old)).or_default());
        }
    }

    /// Adds evidence to all candidates, and drops those for which `review` returns false.
    pub(super) fn review(&mut self, review: impl Fn(usize, usize, &mut E) -> bool) {
        self.candidates.retain(|&(new, old), evidence| review(new, old, evidence));
    }

    /// Stops the import because of this entry of the mapping.
    pub(super) fn refuse(&mut self, new: usize, problem: String) {
        self.problems.push((new, problem));
    }

    pub(super) fn is_open(&self, new: usize) -> bool {
        self.found[new].is_none()
    }

    pub(super) fn is_free(&self, old: usize) -> bool {
        !self.taken.contains(&self.olds[old].id)
    }

    /// The candidates of which neither side is matched.
    fn open(&self) -> impl Iterator<Item = (usize, usize, &E)> {
        let all = self.candidates.iter().map(|(&(new, old), evidence)| (new, old, evidence));
        all.filter(|(new, old, _)| self.is_open(*new) && self.is_free(*old))
    }

    /// Matches each pair that satisfies `rule`, unless one of its sides is in another that satisfies `rule` or `rival`.
    pub(super) fn accept(&mut self, rule: impl Fn(&E) -> bool, rival: impl Fn(&E) -> bool) {
        let (mut news, mut olds) = (BTreeMap::<_, usize>::new(), BTreeMap::<_, usize>::new());
        for (new, old, _) in self.open().filter(|it| rule(it.2) || rival(it.2)) {
            *news.entry(new).or_default() += 1;
            *olds.entry(self.olds[old].id).or_default() += 1;
        }
        let accepted: Vec<_> = (self.open())
            .filter(|(new, old, it)| rule(it) && news[new] == 1 && olds[&self.olds[*old].id] == 1)
            .map(|(new, old, _)| (new, old))
            .collect();
        for (new, old) in accepted {
            self.found[new] = Some(old);
            self.taken.insert(self.olds[old].id);
        }
    }

    /// Returns the position in `olds` of each match. `reason` describes an undecided candidate.
    ///
    /// # Errors
    /// [`ImportError::Ambiguous`] if an entry for which `matters` holds is undecided.
    pub(super) fn finish(
        self,
        matters: impl Fn(usize) -> bool,
        reason: impl Fn(&E) -> &'static str,
    ) -> Result<Vec<Option<usize>>, ImportError> {
        let undecided = self.open().map(|(new, old, evidence)| {
            (new, format!("may be {:?}: {}", label(self.olds[old]), reason(evidence)))
        });
        let questions: Vec<_> = (self.problems.iter().cloned().chain(undecided))
            .filter(|(new, _)| matters(*new))
            .map(|(new, text)| format!("[{}] {text}", self.decisions[new].entry))
            .collect();
        if questions.is_empty() {
            Ok(self.found)
        } else {
            Err(ImportError::Ambiguous { questions })
        }
    }
}
