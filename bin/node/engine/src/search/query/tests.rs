//! Tests of the query syntax and of matching.

use std::assert_matches;

use proptest::prelude::*;

use super::*;

fn parse(text: &str) -> Result<Query, QueryError> {
    Query::parse(text, Filters::default())
}

fn finds(query: &str, text: &str) -> bool {
    parse(query).unwrap().words.all_match(text)
}

#[test]
fn an_exclusion_can_rule_out_every_message() {
    assert!(parse("the -t").unwrap().words.accepts_none());
    for (query, text) in
        [("them -t", "anthem"), ("the OR a -t", "a"), ("c -c++", "c"), ("a -b", "a")]
    {
        assert!(finds(query, text) && !parse(query).unwrap().words.accepts_none(), "{query}");
    }
}

#[test]
fn every_emoji_is_searchable() {
    for emoji in ["‼", "⁉", "〰", "〽"] {
        assert!(finds(emoji, &format!("so{emoji}\u{fe0f} it is")), "{emoji}");
        assert!(!finds(emoji, "so!! it is!?"), "{emoji}");
    }
    assert!(finds("\"acme widget\"", "Acme® Widget") && finds("Acme©", "acme"));
    // These are in emoji ranges but count as punctuation.
    let all =
        ('\0'..=char::MAX).filter(|c| !matches!(c, '©' | '®' | '™' | '\u{2329}' | '\u{232a}'));
    for emoji in all.filter(|c| chat::normalize::is_pictographic(*c)) {
        assert!(finds(&emoji.to_string(), &format!("so {emoji} it is")), "{emoji}");
    }
}

#[test]
fn an_emoji_and_its_shortcode_match_each_other() {
    for (query, text) in [
        ("🚀", "go :rocket:"),
        ("\"go 🚀 now\"", "go :rocket: now"),
        ("👍", ":+1::skin-tone-4:"),
        (":rocket:", "go 🚀"),
        (":rocket:", "go :rocket:"),
        ("rocket", "go :rocket:"),
    ] {
        assert!(finds(query, text), "{query} is in {text}");
    }
    for (query, text) in [("🚀", "`:rocket:`"), ("🚀", "a rocket"), ("go -🚀", "go :rocket:")]
    {
        assert!(!finds(query, text), "{query} is not in {text}");
    }
}

#[test]
fn term_without_searchable_characters_does_not_extend_or_to_its_neighbour() {
    let query = "now ?! OR coffee";
    assert!(finds(query, "coffee now") && !finds(query, "coffee") && !finds(query, "now"));
    assert!(finds("tea OR ?! OR coffee", "tea") && finds("tea OR ?! OR coffee", "coffee"));
    assert!(!finds("tea OR ?! coffee", "coffee"));
    assert!(finds("?! OR tea OR coffee", "coffee"));
}

#[test]
fn file_names_count_as_parts_of_the_message() {
    let matches = |query| {
        parse(query).unwrap().words.matches("the numbers", &["Q3_report-final.pdf", "Größe.png"])
    };
    for query in ["report", "q3", ".pdf", "final.pdf", "Q3_report-final.pdf", "numbers groesse"] {
        assert!(matches(query), "{query}");
    }
    for query in ["report.png", "numbers -report", "\"numbers q3\"", "\"pdf größe\""] {
        assert!(!matches(query), "{query}");
    }
}

#[test]
fn queries_match_the_expected_texts() {
    for (query, text) in [
        ("hello", "Hello, World!"),
        ("wor hel", "Hello, World!"),
        ("maschine", "Die Spülmaschine ist kaputt"),
        ("spuelmaschine", "Die Spülmaschine ist kaputt"),
        ("spulmaschine", "Die Spülmaschine ist kaputt"),
        ("Müller", "Frau Mueller kommt"),
        ("strasse", "Hauptstraße 3"),
        ("STRAẞE", "Hauptstrasse 3"),
        ("cafe", "Treffen im Café"),
        ("café", "meet at the cafe"),
        ("会", "明天开会吗"),
        ("开会", "明天开会吗"),
        ("ガイド", "旅行ｶﾞｲﾄﾞ"),
        ("회의", "오늘회의가 있어요"),
        ("\"nächste Woche\"", "Bis nächste Woche!"),
        ("“next week”", "see you next week."),
        ("\"next we", "see you next week."),
        ("node.toml", "look at node.toml, please"),
        ("用rust", "我们用Rust写的"),
        ("🎉", "done 🎉"),
        ("v1.2", "released v1.2.3"),
    ] {
        assert!(finds(query, text), "{query} is in {text}");
    }
    for (query, text) in [
        ("ello", "yelp"),
        ("ell", "Hello"),
        ("hello there", "Hello, World!"),
        ("\"next week\"", "next weekend"),
        ("\"week next\"", "next week"),
        ("会议", "开会，议事"),
        ("node.toml", "the node has a toml"),
    ] {
        assert!(!finds(query, text), "{query} is not in {text}");
    }
}

#[test]
fn operators_names_and_scripts_match_as_people_expect() {
    for (query, matching, other) in [
        ("deploy -staging", "deploy to production", "deploy to staging"),
        ("deploy -\"next week\"", "deploy next Monday", "deploy next week"),
        ("from:ann -lunch", "dinner", "lunch"),
        ("-verbose", "use -verbose", "quiet"),
        ("\"\" -verbose", "use -verbose", "quiet"),
        ("git --force -5", "git push --force at -5", "git push"),
        ("tea OR coffee now", "coffee now", "tea later"),
        ("tea or coffee", "tea or coffee", "tea"),
        ("OR tea", "or tea", "tea"),
        ("quarterly AND numbers", "numbers, quarterly", "quarterly"),
        ("deploy AND NOT staging", "deploy now", "deploy to staging"),
        ("NOT NULL", "is not null", "null"),
        ("(tea OR coffee) now", "coffee now", "tea later"),
        ("plan -has:link", "the plan", "the plan: https://example.org"),
        ("2.14.1", "in v2.14.1", "in v2.14"),
        ("e-mail", "an e-mail", "the mail"),
        ("has:link", "see www.example.org", "`https://example.org` is code"),
        ("C++", "in c++17", "coffee, C and abc++"),
        ("C#", "C# rocks", "coffee in C++"),
        ("123", "١٢٣", "١٢٤"),
        ("۱۲۳", "room 123", "room 124"),
        ("بيت", "في البيت", "تثبيت"),
        ("\"acme widget\"", "Acme™ Widget", "Acmes Widget"),
    ] {
        assert!(finds(query, matching), "{query} is in {matching}");
        assert!(!finds(query, other), "{query} is not in {other}");
    }
}

#[test]
fn on_selects_one_day_and_me_is_the_caller() {
    let Query { filter, is_from_caller, .. } = parse("on:2026-01-31 from:me has:file").unwrap();
    assert_eq!(filter.from_us, from_date_or_rfc3339("2026-01-31T00:00:00Z").unwrap());
    assert_eq!(filter.until_us, from_date_or_rfc3339("2026-02-01T00:00:00Z").unwrap());
    assert!(is_from_caller && filter.has_file == Some(true) && filter.author.is_none());
    assert_eq!(parse("from:@me").unwrap().filter.author.as_deref(), Some("me"));
}

#[test]
fn filters_can_be_mixed_with_words() {
    let query =
        parse("from:@Ann lunch IN:general after:2026-01-31 before:2026-02-01T12:00:00+01:00");
    let Query { words, filter, .. } = query.unwrap();
    assert_eq!(words, parse("lunch").unwrap().words);
    assert_eq!(filter.author.as_deref(), Some("ann"));
    assert_eq!(filter.to, Some(Target::channel("general")));
    assert_eq!(filter.from_us, from_date_or_rfc3339("2026-01-31T00:00:00Z").unwrap());
    assert_eq!(filter.until_us, from_date_or_rfc3339("2026-02-01T11:00:00Z").unwrap());
    let parameters = Filters { to: Some("@bob"), ..Filters::default() };
    assert_eq!(Query::parse("", parameters).unwrap().filter.to, Some(Target::user("bob")));
    // An unknown prefix is not a filter.
    assert_eq!(parse("https://example.org").unwrap().filter, MessageFilter::default());
}

#[test]
fn invalid_queries_are_rejected_with_a_reason() {
    let many: String = (0..=WORDS_MAX).map(|at| format!("word{at} ")).collect();
    for (query, message) in [
        ("", "the search is empty"),
        (" ", "the search is empty"),
        ("?!", "`?!` contains no letters or digits"),
        ("\"\"", "`\"\"` contains no letters or digits"),
        ("from:", "`from:` needs a value"),
        ("from:ann from:bob", "`from:` is used twice"),
        ("has:pony", "`has:pony` is not a known filter"),
        ("on:monday", "`on:monday` is not a valid date"),
        ("from:a/b", "`from:a/b` is not a valid username"),
        ("in:@", "`in:@` is not a valid conversation"),
        ("before:yesterday", "`before:yesterday` is not a valid date"),
        ("after:2026-02-30", "`after:2026-02-30` is not a valid date"),
        (&"a".repeat(QUERY_BYTES_MAX + 1), "the search is longer than 1024 bytes"),
        (&many, "the search has more than 16 words and phrases"),
    ] {
        let error = parse(query).unwrap_err();
        assert_eq!(error.to_string(), message);
        assert!(!error.hint().is_empty());
    }
    let parameters = Filters { author: Some("ann"), ..Filters::default() };
    assert_eq!(Query::parse("from:bob", parameters), Err(QueryError::Twice("from")));
}

#[test]
fn matches_are_marked() {
    for (query, text, marked) in [
        ("hel wor", "Hello, world", "[Hel]lo, [wor]ld"),
        ("grosse", "Die Größe", "Die [Größe]"),
        ("mueller", "Müller, Mueller", "[Müller], [Mueller]"),
        ("\"next week\"", "the next  week", "the [next  week]"),
        ("会", "开会会", "开[会会]"),
        ("strasse", "Hauptstraße", "Haupt[straße]"),
        ("an ann", "Ann", "[Ann]"),
    ] {
        let match_ranges = parse(query).unwrap().words.match_ranges(text);
        let mut actual = text.to_owned();
        for range in match_ranges.iter().rev() {
            actual.insert(range.end, ']');
            actual.insert(range.start, '[');
        }
        assert_eq!(actual, marked, "{query}");
    }
}

proptest! {
    /// No query or text causes a panic, and every match has a valid range.
    #[test]
    fn every_match_has_a_valid_range(
        query in "[a-cäüß\" 会议]{0,6}|\\PC{0,12}",
        text in "[a-cÄuüße\u{308} 会议]{0,12}|\\PC{0,40}",
    ) {
        let Ok(Query { words, .. }) = parse(&query) else { return Ok(()) };
        let match_ranges = words.match_ranges(&text);
        prop_assert!(match_ranges.iter().all(|range| text.get(range.clone()).is_some_and(|it| !it.is_empty())));
        if words.all_match(&text) && words.has_required() {
            prop_assert!(!match_ranges.is_empty());
        }
    }

    /// A text is found by each of its words, and by itself as a phrase.
    #[test]
    fn a_text_is_found_by_its_own_words(text in "[a-zA-ZäÖüß0-9., ]{1,40}|\\PC{1,20}") {
        // A quote ends a word too: `"a"-b` excludes `b`.
        let words = text.split(|c: char| c.is_whitespace() || is_quote(c));
        for word in words.filter(|word| filter_of(word).is_none()) {
            if let Ok(query) = parse(word) {
                prop_assert!(query.words.all_match(&text), "{word}");
            }
        }
        let text = text.replace(is_quote, " ");
        if let Ok(query) = parse(&format!("\"{text}\"")) {
            prop_assert!(query.words.all_match(&text));
        }
    }
}

#[test]
fn filters_of_other_services_are_reported_unless_quoted() {
    for word in ["is:thread", "to:me", "During:december"] {
        assert_eq!(Query::parse(word, Filters::default()), Err(QueryError::Unknown(word.into())));
    }
    for text in ["\"to:me\"", "error:42", "channel::new", "reply to: ann"] {
        assert!(Query::parse(text, Filters::default()).is_ok(), "{text}");
    }
}

#[test]
fn excluded_filters_are_obeyed_and_misused_operators_refused() {
    let Query { filter, excludes_caller, .. } =
        parse("a -from:Al NOT from:bo -from:me -in:ops -has:file").unwrap();
    assert_eq!(
        (filter.excluded_authors, excludes_caller),
        (vec!["al".to_owned(), "bo".to_owned()], true)
    );
    assert_eq!((filter.excluded_conversations.len(), filter.has_file), (1, Some(false)));
    assert_eq!(parse("from：al").unwrap().filter.author.as_deref(), Some("al"));
    for query in [
        "a -before:2026-01-31",
        "a OR from:al",
        "a OR -b",
        "a OR NOT b",
        "a AND OR b",
        "(a b) OR c",
        "a -(b OR c)",
        "a NOT (b c)",
        "a (from:al)",
    ] {
        assert_matches!(parse(query), Err(QueryError::Operator(_)), "{query}");
    }
}

#[test]
fn keywords_count_as_typed_and_as_shown() {
    for (list, text, is_match) in [
        ("db down", "**db** down", true),
        ("db down", "[db](https://example.org) down", true),
        ("db down", "db is down", false),
        ("ops,🔥", ":fire:", true),
        (":fire:", "on :fire:", true),
        ("größe,c++", "GROESSE", true),
        ("ops", "stops", false),
    ] {
        assert_eq!(
            Query::for_keywords(list, 0).words.all_match(text),
            is_match,
            "{list} in {text}"
        );
    }
}

proptest! {
    /// A query is built from conditions with a known meaning, and compared with that meaning on every text.
    #[test]
    fn a_query_is_obeyed_exactly_or_refused(
        parts in prop::collection::vec((0..3_usize, 0..3_usize, 0..5_usize), 1..5),
    ) {
        const TERMS: [(&str, &str); 5] =
            [("tea", "tea"), ("milk", "milk"), ("\"hot water\"", "hot water"), ("会议", "会议"), ("has:link", "https://a.org")];
        // A conjunction of alternatives, each of which is a term and whether it is excluded.
        let (mut query, mut meaning) = ("base".to_owned(), vec![Vec::new()]);
        for (joint, negation, term) in parts {
            query.extend([[" ", " AND ", " OR "][joint], ["", "-", "NOT "][negation], TERMS[term].0]);
            if joint != 2 {
                meaning.push(Vec::new());
            }
            meaning.last_mut().unwrap().push((term, negation > 0));
        }
        let Ok(Query { words, .. }) = parse(&query) else {
            prop_assert!(query.contains(" OR ") || query.matches("has:").count() > 1, "{query} is refused");
            return Ok(());
        };
        for present in 0..1 << TERMS.len() {
            let has = |term: usize| present >> term & 1 == 1;
            let terms = (0..TERMS.len()).filter(|it| has(*it)).map(|it| TERMS[it].1);
            let text = terms.chain(["base"]).collect::<Vec<_>>().join(" ");
            let holds = |any: &Vec<(usize, bool)>| any.iter().any(|(term, is_excluded)| has(*term) != *is_excluded);
            prop_assert_eq!(words.all_match(&text), meaning[1..].iter().all(holds), "{} in {}", query, text);
        }
    }
}
