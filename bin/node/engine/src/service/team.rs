//! The team's name and setup.
