//! The reference model that these tests check the log against.

pub(crate) use tests::crash::{Contents, IDENTITY, Model, Random, open, small};
