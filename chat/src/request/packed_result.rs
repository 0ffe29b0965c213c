//! A remembered result, kept in its encoded form. These are most of a busy team's state.

use alloc::boxed::Box;

use serde::{Deserialize, Serialize};

use crate::{outcome::CommandResponse, rejection::Rejection};

type Unpacked = Result<CommandResponse, Rejection>;

/// Enough for the result of a send in any log below 34 billion entries and 2 million messages per conversation.
const INLINE_BYTES: usize = 23;

/// A result that serializes like the unpacked one.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(from = "Unpacked", into = "Unpacked")]
pub(super) enum PackedResult {
    Inline([u8; INLINE_BYTES]),
    Boxed(Box<Unpacked>),
}

impl PackedResult {
    pub(super) fn get(&self) -> Unpacked {
        match self {
            Self::Inline(bytes) => postcard::from_bytes(bytes).expect("an encoded result decodes"),
            Self::Boxed(result) => **result,
        }
    }
}

impl From<Unpacked> for PackedResult {
    fn from(result: Unpacked) -> Self {
        let mut bytes = [0; INLINE_BYTES];
        let fits = postcard::to_slice(&result, &mut bytes).is_ok();
        if fits { Self::Inline(bytes) } else { Self::Boxed(Box::new(result)) }
    }
}

impl From<PackedResult> for Unpacked {
    fn from(packed: PackedResult) -> Self {
        packed.get()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ConversationId, MessageId};

    #[test]
    fn results_on_both_sides_of_the_inline_limit_are_unchanged() {
        for (seq, is_inline) in [((1 << 21) - 1, true), (1 << 21, false)] {
            let (conversation, id) = (ConversationId(1 << 34), MessageId(1 << 34));
            let result = Ok(CommandResponse::Sent { conversation, seq, id, time_us: 1 << 51 });
            let packed = PackedResult::from(result);
            assert_eq!(
                (matches!(packed, PackedResult::Inline(_)), packed.get()),
                (is_inline, result)
            );
        }
    }
}
