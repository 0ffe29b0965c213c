//! The list of an account's mentions, and marking everything as read.
