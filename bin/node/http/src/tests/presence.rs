//! Presence and typing indicators.
