//! The packed messages of a conversation, against a plain list of them.

use std::{vec, vec::Vec};

use proptest::prelude::*;

use crate::{
    AccountId, MessageId,
    apply::Entry,
    conversations::{Conversation, Kind},
    messages::{
        packed::{Post, Unpacked, pack},
        store::{Authorship, CHUNK_MESSAGES, Posts},
    },
};

/// Messages by three authors in turn, with ids 3, 6, 9 .., each answering the one before.
fn posts(count: u64) -> Posts {
    let mut posts = Posts::default();
    for seq in 1..=count {
        let entry =
            Entry { index: 3 * seq, time_us: 10 * seq, clock_us: 10 * seq, is_batch: false };
        let parent = (seq > 1).then(|| seq - 1);
        assert_eq!(posts.push(entry, author_of(seq), parent), seq);
    }
    posts
}

fn author_of(seq: u64) -> u32 {
    u32::try_from(seq % 3).unwrap()
}

#[test]
fn messages_are_found_across_chunks() {
    // Before, at and after one boundary, then more.
    let full = CHUNK_MESSAGES;
    for count in [0, 1, full - 1, full, full + 1, 2 * full, 50 * full + 7] {
        let posts = posts(count);
        assert_eq!((posts.last_seq(), posts.last_index()), (count, 3 * count));
        assert_eq!(posts.get(0), None);
        assert_eq!(posts.get(count + 1), None);
        assert_eq!(posts.after(0).count() as u64, count);
        let seq_after = |index| posts.first_after(index).map(|post| post.seq);
        assert_eq!(seq_after(0), (count > 0).then_some(1));
        for seq in 1..=count {
            let post = posts.get(seq).unwrap();
            assert_eq!((post.seq, post.index, post.time_us), (seq, 3 * seq, 10 * seq));
            assert_eq!((post.author, post.text), (author_of(seq), Some(3 * seq)));
            assert_eq!(post.parent, (seq > 1).then(|| seq - 1));
            assert_eq!(posts.find(MessageId(3 * seq)), Some(post));
            assert_eq!(posts.find(MessageId(3 * seq + 1)), None);
            assert_eq!(seq_after(3 * seq - 1), Some(seq));
            assert_eq!(seq_after(3 * seq), Some(seq + 1).filter(|next| *next <= count));
        }
    }
}

#[test]
fn a_copy_is_not_changed_by_what_comes_after() {
    let mut posts = posts(600);
    let kept = posts.clone();
    let entry = Entry { index: 1_801, time_us: 6_001, clock_us: 6_001, is_batch: false };
    posts.push(entry, 0, None);
    posts.edit(posts.get(5).unwrap(), 1_802);
    assert!(posts.delete(posts.get(6).unwrap()));
    assert_eq!((kept.last_seq(), posts.last_seq()), (600, 601));
    assert_eq!(kept.get(5).unwrap().text, Some(15));
    assert_eq!(kept.deleted_after(0), 0);
}

#[derive(Clone, Copy, Debug)]
enum Change {
    Edit(u64),
    Delete(u64),
    DeleteBy(u32, u64),
}

/// A number of any bit length.
fn number() -> impl Strategy<Value = u64> {
    (any::<u64>(), 0..64_u32).prop_map(|(number, shift)| number >> shift)
}

const COUNT: u64 = 5 * CHUNK_MESSAGES + 20;

fn changes() -> impl Strategy<Value = Vec<Change>> {
    let change = prop_oneof![
        20 => (1..=COUNT).prop_map(Change::Edit),
        20 => (1..=COUNT).prop_map(Change::Delete),
        1 => (0..3_u32, 1..=COUNT).prop_map(|(author, first)| Change::DeleteBy(author, first)),
    ];
    prop::collection::vec(change, 0..100)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn changes_hit_one_message_each(changes in changes()) {
        let mut posts = posts(COUNT);
        let mut model: Vec<Post> = posts.after(0).collect();
        let delete = |post: &mut Post| (post.text, post.parent) = (None, None);
        for (index, change) in (3 * COUNT + 1..).zip(changes) {
            match change {
                Change::Edit(seq) => {
                    let post = &mut model[usize::try_from(seq - 1).unwrap()];
                    if post.text.is_some() {
                        posts.edit(*post, index);
                        post.text = Some(index);
                    }
                }
                Change::Delete(seq) => {
                    let post = &mut model[usize::try_from(seq - 1).unwrap()];
                    prop_assert_eq!(posts.delete(*post), post.text.is_some());
                    delete(post);
                }
                Change::DeleteBy(author, first) => {
                    let own = model.iter_mut().filter(|post| post.author == author);
                    let own: Vec<_> = own.filter(|post| post.seq >= first).collect();
                    own.iter().for_each(|post| _ = posts.delete(**post));
                    own.into_iter().for_each(delete);
                }
            }
        }
        prop_assert!(posts.after(0).eq(model.iter().copied()));
        for seq in (0..=COUNT + 1).step_by(5) {
            let after = model.iter().filter(|post| post.seq > seq);
            let deleted = after.clone().filter(|post| post.text.is_none()).count() as u64;
            prop_assert_eq!(posts.deleted_after(seq), deleted, "after {}", seq);
            prop_assert_eq!(posts.after(seq).next(), after.clone().next().copied());
            let own = after.filter(|post| post.author == 1 && post.text.is_some()).count() as u64;
            prop_assert_eq!(posts.count_by(1, seq + 1, COUNT), own);
        }
    }

    /// Covers varints of every length.
    #[test]
    fn packed_messages_are_read_as_they_were(numbers in prop::collection::vec(number(), 5..50)) {
        let (mut bytes, mut posts) = (vec![], vec![]);
        let mut before = (0_u64, 0_u64);
        for numbers in numbers.as_chunks::<5>().0 {
            let seq = u64::try_from(posts.len()).unwrap() + 1;
            let index = before.0.saturating_add(numbers[0].max(1));
            let time_us = before.1.saturating_add(numbers[1].max(1));
            let text = index.saturating_add(numbers[2]);
            let parent = Some(numbers[3]).filter(|parent| (1..seq).contains(parent));
            let author = u32::try_from(numbers[4] >> 32).unwrap();
            let post = Post { seq, index, time_us, author, text: Some(text), parent };
            if index > before.0 && time_us > before.1 {
                pack(&mut bytes, before, &post);
                posts.push(post);
                before = (index, time_us);
            }
        }
        let mut unpacked = Unpacked::new(1, &bytes);
        prop_assert!(posts.iter().copied().eq(unpacked.by_ref()));
        prop_assert!(unpacked.rest().is_empty());
    }

    #[test]
    fn the_packed_encoding_is_canonical(bytes in prop::collection::vec(prop_oneof![0..9_u8, any::<u8>()], 0..60)) {
        let mut unpacked = Unpacked::new(9, &bytes);
        let (mut again, mut before) = (vec![], (0, 0));
        while let Some(post) = unpacked.read() {
            pack(&mut again, before, &post);
            before = (post.index, post.time_us);
            prop_assert_eq!(&again, &bytes[..again.len()]);
        }
    }

    /// Steps of 0 and 1 are sends of the two members, a higher one is a mark of the first member.
    #[test]
    fn unread_is_what_others_wrote_after_the_mark(steps in prop::collection::vec(0..40_u64, 0..200)) {
        let (reader, other) = (AccountId(1), AccountId(2));
        let mut conversation = Conversation::new(Kind::Direct(reader, other));
        conversation.join(reader, 1, Authorship::default());
        conversation.join(other, 1, Authorship::default());
        let (mut authors, mut mark) = (vec![], 0);
        for step in steps {
            let last = u64::try_from(authors.len()).unwrap();
            if step < 20 {
                let author = u32::try_from(step % 2).unwrap();
                let entry = Entry { index: last + 2, time_us: last + 2, clock_us: last + 2, is_batch: false };
                conversation.post(entry, if author == 0 { reader } else { other }, author, None);
                authors.push(author);
            } else {
                let upto = mark + (step - 20) / 2;
                mark = upto.min(last);
                prop_assert_eq!(conversation.mark(reader, 0, upto).unwrap().0, mark);
            }
            let after = authors.iter().skip(usize::try_from(mark).unwrap());
            let expected = after.filter(|author| **author == 1).count();
            let member = conversation.members.get(&reader).unwrap();
            let unread = conversation.unread(member, core::iter::empty());
            prop_assert_eq!(unread, u64::try_from(expected).unwrap());
        }
    }
}
