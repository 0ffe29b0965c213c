//! The served manual, as a reader's browser requests it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    process::Command,
};

use super::*;
use crate::search::{QUERY_BYTES_MAX, RESULTS_MAX, WORDS_MAX};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

fn get(url: &str) -> (u16, String) {
    let response = respond(&url.parse().unwrap(), &HeaderMap::new());
    let text = match response.headers().get(header::LOCATION) {
        Some(location) => location.as_bytes(),
        None => response.body(),
    };
    (response.status().as_u16(), String::from_utf8_lossy(text).into_owned())
}

fn search(query: &str) -> (u16, String) {
    let encoded = String::from_iter(form_urlencoded::byte_serialize(query.as_bytes()));
    get(&format!("/help/search?q={encoded}"))
}

fn values<'a>(html: &'a str, attribute: &str) -> Vec<&'a str> {
    let start = format!(" {attribute}=\"");
    html.split(&start).skip(1).map(|rest| rest.split('"').next().unwrap()).collect()
}

fn results(html: &str) -> Vec<&str> {
    let list = html.split_once("<ol class=\"results\">").unwrap().1;
    values(list.split_once("</ol>").unwrap().0, "href")
}

/// The files with this ending below a directory of the repository.
fn find(directory: &Path, ending: &str, found: &mut Vec<String>) {
    for path in fs::read_dir(directory).unwrap().map(|it| it.unwrap().path()) {
        let name = path.to_str().unwrap();
        if path.is_dir() {
            find(&path, ending, found);
        } else if name.ends_with(ending) {
            found.push(name.to_owned());
        }
    }
}

#[test]
fn every_link_leads_to_a_served_page_and_heading() {
    let mut loaded = BTreeMap::new();
    let (mut queue, mut seen) = (vec!["/help".to_owned()], BTreeSet::new());
    while let Some(link) = queue.pop() {
        let (url, anchor) = link.split_once('#').unwrap_or((&link, ""));
        let is_new = !loaded.contains_key(url);
        let (status, body) = &*loaded.entry(url.to_owned()).or_insert_with(|| get(url));
        assert_eq!(*status, 200, "{link}");
        assert!(anchor.is_empty() || body.contains(&format!(" id=\"{anchor}\"")), "{link}");
        if !(is_new && body.starts_with("<!doctype html>")) {
            continue;
        }
        let sources = values(body, "src");
        assert!(sources.iter().all(|it| it.starts_with("/help/")), "{url} needs the internet");
        for target in [values(body, "href"), sources].concat() {
            let target =
                if target.starts_with('#') { [url, target].concat() } else { target.into() };
            if target != "/" && !target.starts_with("https://") && seen.insert(target.clone()) {
                queue.push(target);
            }
        }
    }
    assert_eq!(loaded.len(), PAGES.len() + FILES.len() + [STYLE, ICON].len());
    assert!(
        ["/help/security", "/help/wal/format", "/help/overview"]
            .iter()
            .all(|it| loaded.contains_key(*it))
    );
}

#[test]
fn no_page_has_an_inline_style() {
    for Page { source, html, .. } in PAGES {
        assert!(
            !html.split('<').any(|it| it.split('>').next().unwrap().contains(" style=")),
            "{source}"
        );
    }
}

#[test]
fn the_navigation_has_every_page_of_the_manual() {
    let mut paths = Vec::new();
    find(&Path::new(ROOT).join("docs"), ".md", &mut paths);
    for path in paths {
        let page = PAGES.iter().find(|page| path == format!("{ROOT}/{}", page.source));
        let is_listed =
            |page: &Page| page.url == "/help" || CONTENTS.iter().any(|it| it.url == page.url);
        assert!(page.is_some_and(is_listed), "add {path} to docs/README.md");
    }
}

#[test]
fn the_containers_build_context_has_every_source() {
    let rules = fs::read_to_string(format!("{ROOT}/.dockerignore")).unwrap();
    for Page { source, .. } in PAGES {
        let top = format!("!{}", source.split('/').next().unwrap());
        assert!(rules.lines().any(|rule| rule == top), "add {top} to .dockerignore");
    }
}

#[test]
fn only_the_node_program_is_rebuilt_for_a_page() {
    let arguments = [
        "tree",
        "--offline",
        "--workspace",
        "--invert",
        "help",
        "--depth",
        "1",
        "--prefix",
        "none",
    ];
    let output = Command::new(env!("CARGO")).args(arguments).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let crates = Vec::from_iter(text.lines().filter_map(|line| line.split(' ').next()));
    assert_eq!(crates, ["help", "node"], "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn every_url_in_a_message_of_the_programs_is_served() {
    let mut paths = Vec::new();
    for ending in [".rs", ".js"] {
        find(&Path::new(ROOT).join("bin"), ending, &mut paths);
    }
    let mut count = 0;
    for path in paths.iter().filter(|it| !it.starts_with(&format!("{ROOT}/bin/node/help/"))) {
        for rest in fs::read_to_string(path).unwrap().split("/help/").skip(1) {
            let link = rest
                .split(|it: char| !it.is_ascii_lowercase() && !"/#-".contains(it))
                .next()
                .unwrap();
            let (url, anchor) = link.split_once('#').unwrap_or((link, ""));
            let (status, body) = get(&format!("/help/{url}"));
            let has_anchor = anchor.is_empty() || body.contains(&format!(" id=\"{anchor}\""));
            assert!(
                url.starts_with("findings/") || (status == 200 && has_anchor),
                "{path}: {link}"
            );
            count += 1;
        }
    }
    assert!(count >= 8, "{count}");
}

#[test]
fn a_finding_leads_to_its_page() {
    assert_eq!(get("/help/findings/disk_full"), (302, "/help/operations/full-disks".to_owned()));
    let (status, unknown) = get("/help/findings/of_a_later_release");
    assert_eq!((status, &*unknown), (302, "/help/operations/monitoring#findings"));
}

#[test]
fn a_search_ranks_headings_first() {
    for (query, best) in [
        ("Fencing", "/help/operations/fault-tolerance#fencing"),
        ("keyboard SHORTCUTS", "/help/user/shortcuts#keyboard-shortcuts"),
    ] {
        assert_eq!(results(&search(query).1)[0], best);
    }
    assert!(search("fencing").1.contains("<mark>fencing"));
    assert_eq!(results(&search("node").1).len(), RESULTS_MAX);
}

#[test]
fn a_search_ignores_punctuation_endings_and_unknown_words() {
    let plain = search("reminder").1;
    assert!(!results(&plain).is_empty());
    for query in ["\"Reminders\"", "What's a reminder?", "reminder, zebra"] {
        assert_eq!(results(&search(query).1), results(&plain), "{query}");
    }
    for query in ["zebra", "?", "how do I"] {
        assert_eq!(results(&search(query).1), [""; 0], "{query}");
    }
}

#[test]
fn a_search_matches_and_marks_other_forms_of_a_word() {
    for (query, marked) in [("polls", "poll"), ("authentic", "authenticat"), ("emails", "e-mail")] {
        assert!(search(query).1.contains(&format!("<mark>{marked}")), "{query}");
    }
}

#[test]
fn a_rare_word_outweighs_a_common_one() {
    assert!(results(&search("message fencing").1)[0].ends_with("#fencing"));
}

/// The preference for the members' pages must not hide the others.
#[test]
fn an_operators_query_finds_its_page_among_the_first_three_results() {
    assert_found(&[
        ("lost disk", "operations/disaster-recovery"),
        ("dead_after", "operations/fault-tolerance"),
        ("how do I restore a backup?", "operations/restore"),
        ("nginx", "operations/proxies"),
        ("audit log", "admin/permissions"),
        ("message retention", "admin/retention"),
        ("incoming webhook", "api/incoming-webhooks"),
    ]);
}

#[test]
fn a_members_question_finds_its_page_among_the_first_three_results() {
    let lines = include_str!("questions.txt").lines();
    let questions = Vec::from_iter(lines.filter_map(|line| line.split_once(" | ")));
    assert!(questions.len() >= 40, "{}", questions.len());
    assert_found(&questions);
}

/// Checks that each question's page, below `/help`, is among its first three results.
fn assert_found(questions: &[(&str, &str)]) {
    let mut missed = Vec::new();
    for (question, page) in questions {
        let html = search(question).1;
        let found = results(&html);
        let best = &found[..found.len().min(3)];
        if !best.iter().any(|url| url.starts_with(&format!("/help/{page}#"))) {
            missed.push(format!("{question}: expected {page}, found {}", best.join(" ")));
        }
    }
    assert!(missed.is_empty(), "{} missed: {missed:#?}", missed.len());
}

#[test]
fn a_query_is_limited_and_stays_text() {
    let (words, long) = ("a ".repeat(WORDS_MAX), "é".repeat(QUERY_BYTES_MAX / 2));
    assert_eq!([&words, &long].map(|it| search(it).0), [200; 2]);
    assert_eq!([words + "a", long + "a", " ".to_owned()].map(|it| search(&it).0), [400; 3]);
    for query in ["\"><script>", "<", "&lt;", "›", "…"] {
        let (status, html) = search(query);
        assert!(status == 200 && !html.contains("<script") && !html.contains("<<"), "{query}");
        assert_eq!(values(&html, "value"), [layout::escape(query)]);
    }
    assert_eq!(["/help/search", "/help/search?q=%ff%00"].map(|it| get(it).0), [400, 200]);
}

#[test]
fn only_listed_files_are_served_and_pictures_are_cached() {
    for url in ["/help/Cargo.toml", "/help/../Cargo.toml", "/help/%2e%2e/README.md", "/help/user"] {
        assert_eq!(get(url).0, 404, "{url}");
    }
    let picture = "/help/images/cluster.png".parse().unwrap();
    let first = respond(&picture, &HeaderMap::new());
    assert_eq!(first.headers()[header::CONTENT_TYPE], "image/png");
    let cached =
        HeaderMap::from_iter([(header::IF_NONE_MATCH, first.headers()[header::ETAG].clone())]);
    assert_eq!(respond(&picture, &cached).status(), StatusCode::NOT_MODIFIED);
}
