//! Pagination by count and by size, so that one result cannot fill an assistant's context.

use serde_json::{Map, Value};

/// Items per page.
pub const PAGE_ITEMS_MAX: usize = 50;
/// The size of a page as JSON. The largest message takes less than two thirds of it.
pub const PAGE_BYTES_MAX: usize = 64 << 10;
/// The room for a page's keys and cursor.
const FRAME_BYTES: usize = 256;

/// The items that fit into one result.
#[derive(Debug)]
pub(crate) struct Page {
    pub(crate) items: Vec<Value>,
    next_cursor: Option<String>,
}

impl Page {
    /// Takes the first items that fit. Each comes with the cursor that continues after it, and `next_cursor` continues
    /// after all of them.
    pub(crate) fn of(
        found: &mut dyn Iterator<Item = (Value, String)>,
        next_cursor: Option<String>,
    ) -> Self {
        let (mut items, mut bytes, mut last) = (Vec::new(), FRAME_BYTES, None);
        for (item, cursor) in found {
            bytes += item.to_string().len() + ",".len();
            if last.is_some() && (items.len() == PAGE_ITEMS_MAX || bytes > PAGE_BYTES_MAX) {
                return Self { items, next_cursor: last };
            }
            items.push(item);
            last = Some(cursor);
        }
        Self { items, next_cursor }
    }

    /// The result, with the items under `key`.
    pub(crate) fn json(self, key: &str) -> Value {
        let mut page = Map::new();
        page.insert(key.into(), self.items.into());
        if let Some(cursor) = self.next_cursor {
            page.insert("next_cursor".into(), cursor.into());
        }
        page.into()
    }
}
