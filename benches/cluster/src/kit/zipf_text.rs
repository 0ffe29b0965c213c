//! Synthetic message bodies with Zipf-distributed words, and the queries for a large channel of them.
//!
//! The package `benches/tantivy` includes this file, so it uses only the standard library.

/// The number of word frequency classes. Each has twice the words of the previous one and the same total frequency.
const CLASSES: u64 = 16;
/// Words in each message of the large channel.
const CHANNEL_WORDS: usize = 12;
/// The rank of a word that only the channel's oldest message has. Like the next, it is outside the vocabulary but made
/// of the same syllables.
pub(crate) const OLDEST_RANK: usize = 70_000;
/// The rank of a word that no message has.
pub(crate) const ABSENT_RANK: usize = 70_001;
/// The six most common words, which no message among the first ten million has in this order.
pub(crate) const ABSENT_PHRASE_RANKS: [usize; 6] = [1, 2, 3, 4, 5, 6];

/// Returns the word with this frequency rank. The most common one has rank 1.
#[must_use]
pub(crate) fn word(rank: usize) -> String {
    let syllables = ["ka", "ton", "mi", "res", "lo", "pe", "shi", "und", "ar", "fel", "go"];
    let (mut word, mut left) = (String::new(), rank + 11);
    while left > 0 {
        word.push_str(syllables[left % syllables.len()]);
        left /= syllables.len();
    }
    word
}

/// Returns the words with these ranks, separated by spaces.
pub(crate) fn text(ranks: impl IntoIterator<Item = usize>) -> String {
    ranks.into_iter().map(word).collect::<Vec<_>>().join(" ")
}

/// Returns the word ranks of a team's message at `index`: from 4 to 23 of them.
pub(crate) fn team_ranks(index: u64) -> impl Iterator<Item = usize> {
    let mut draw = random_numbers(index);
    let count = 4 + draw() % 20;
    (0..count).map(move |_| rank(&mut draw))
}

/// Returns the body of the large channel's message with this number. The oldest has number 0.
#[must_use]
pub(crate) fn channel_text(number: u64) -> String {
    let mut draw = random_numbers(number);
    let first = (number == 0).then_some(OLDEST_RANK);
    text(first.into_iter().chain(std::iter::repeat_with(|| rank(&mut draw))).take(CHANNEL_WORDS))
}

fn random_numbers(seed: u64) -> impl FnMut() -> u64 {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    move || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state >> 11
    }
}

/// Draws a rank. Each doubling of the rank is equally likely.
fn rank(draw: &mut impl FnMut() -> u64) -> usize {
    let first = 1 << (draw() % CLASSES);
    usize::try_from(first + draw() % first).unwrap_or(1)
}
