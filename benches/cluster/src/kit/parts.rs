//! The arguments of a benchmark that has several parts.

use std::num::NonZero;

use benches::is_full_run;
use clap::ValueEnum;

#[derive(clap::Args)]
pub(crate) struct Parts<P: ValueEnum + Send + Sync + 'static> {
    /// Run only this part
    #[arg(value_enum)]
    part: Option<P>,
    /// The number of repetitions
    repetitions: Option<NonZero<usize>>,
}

impl<P: ValueEnum + PartialEq + Send + Sync> Parts<P> {
    pub(crate) fn includes(&self, part: P) -> bool {
        self.part.as_ref().is_none_or(|selected| *selected == part)
    }

    pub(crate) fn repetitions(&self, default: usize) -> usize {
        if is_full_run() { self.repetitions.map_or(default, NonZero::get) } else { 1 }
    }
}
