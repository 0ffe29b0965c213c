//! Presence and typing indicators across nodes.
