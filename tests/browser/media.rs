//! Browser scenarios for search, attachments and emoji.
