//! Typed views of the JSON fields for which the released structs have no member.
//!
//! A field has its default if a node of another version omits it or sends another type. A misspelled one would too, so
//! a test compares each view with the OpenAPI schema that it names.

use serde::Deserialize as _;
use serde_json::{Map, Value};

use crate::{AcmeStatus, BackupStatus, LinkStatus, NodeFinding, NodeProblem};

macro_rules! views {
    ($($name:ident of $schema:literal { $($field:ident: $type:ty,)* })*) => {
        $(
            #[derive(Clone, Copy, Debug)]
            pub(crate) struct $name<'a>(pub(crate) &'a Map<String, Value>);

            impl<'a> $name<'a> {
                $(pub(crate) fn $field(self) -> $type {
                    let value: Option<&'a Value> = self.0.get(stringify!($field));
                    value.and_then(|value| <$type>::deserialize(value).ok()).unwrap_or_default()
                })*
            }
        )*

        #[cfg(test)]
        const KEYS: &[(&str, &[&str])] = &[$(($schema, &[$(stringify!($field)),*])),*];
    };
}

views! {
    StatusFields of "ClusterView" {
        problems: Vec<NodeProblem>,
        findings: Option<Vec<NodeFinding>>,
        backup: Option<BackupStatus>,
        acme: Option<AcmeStatus>,
        sealed_with: Option<&'a str>,
        seal_keys: Option<Vec<&'a str>>,
    }
    NodeFields of "NodeView" {
        links: Vec<LinkStatus>,
        fsync_ms: Option<f64>,
        seal_key: Option<&'a str>,
    }
    ConversationFields of "Conversation" { closed: bool, }
    UserFields of "UserItem" { bot: bool, suspended: bool, }
    MessageFields of "Tombstone" { author: Option<&'a str>, guest: bool, deleted: bool, }
}

#[cfg(test)]
mod tests;
