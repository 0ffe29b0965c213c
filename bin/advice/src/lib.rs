//! The steps that an operator is told to take. Findings, the status, `doctor` and fatal errors all word them from here.
//!
//! Invariant: an operator who follows any piece of advice, in any order, reaches a healthy cluster, and loses only what
//! a step has announced. `cargo chaos --obedient` reads these sentences and tests that.
//!
//! [`Advice`] is a list of steps with its wording, and [`Site`] has the steps for each condition.

mod conditions;
mod site;
mod size;
mod step;
#[cfg(test)]
mod tests;

pub use self::{
    site::{Own, PACKAGED_DIR, Site},
    size::format_size,
    step::{Action, Advice, On, When, list, nodes},
};
