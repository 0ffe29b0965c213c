//! Followed threads and their read markers.
