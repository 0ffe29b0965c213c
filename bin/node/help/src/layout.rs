//! The frame around every page: the header with the search form, and the navigation.

use crate::{CONTENTS, ICON, Page, STYLE};

pub(crate) const SEARCH_URL: &str = "/help/search";
const HOME_URL: &str = "/help";
/// A page with at least this many sections lists them.
const OUTLINE_SECTIONS_MIN: usize = 4;

pub(crate) fn page(page: &Page) -> String {
    let sections = page.sections.iter().filter(|it| it.level == 2);
    let items = Vec::from_iter(
        sections
            .map(|it| format!("<li><a href=\"#{}\">{}</a></li>", it.anchor, escape(it.heading))),
    );
    let content = if page.url == HOME_URL {
        format!("<div class=\"home\">{}</div>", page.html)
    } else if items.len() >= OUTLINE_SECTIONS_MIN {
        let outline = format!(
            "<nav class=\"outline\" aria-label=\"On this page\"><ul>{}</ul></nav>",
            items.concat()
        );
        page.html.replacen("</h1>", &format!("</h1>{outline}"), 1)
    } else {
        page.html.to_owned()
    };
    frame(page.title, page.url, "", &content)
}

pub(crate) fn not_found() -> String {
    let content = format!(
        "<h1>Page not found</h1><p>This version's manual has no such page. Use the search or the \
         <a href=\"{HOME_URL}\">contents</a>.</p>"
    );
    frame("Page not found", "", "", &content)
}

/// `url` is marked in the navigation, and `query` fills the search form. Only `content` is HTML.
pub(crate) fn frame(title: &str, url: &str, query: &str, content: &str) -> String {
    let (title, query, navigation) = (escape(title), escape(query), navigation(url));
    let (style, icon, version) = (STYLE.url, ICON.url, env!("CARGO_PKG_VERSION"));
    format!(
        r##"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="robots" content="noindex">
<title>{title} · Holdfast</title>
<link rel="icon" href="{icon}">
<link rel="stylesheet" href="{style}">
<header>
<a class="brand" href="{HOME_URL}"><img src="{icon}" alt="" width="28" height="28">Holdfast {version} manual</a>
<form role="search" action="{SEARCH_URL}">
<input type="search" name="q" value="{query}" placeholder="Search" aria-label="Search the manual" required>
</form>
<a class="jump" href="#all-pages">Contents</a>
<a href="/">Open chat</a>
</header>
<div class="columns">
<main>{content}</main>
<nav id="all-pages" aria-label="Contents">{navigation}</nav>
</div>
</html>
"##
    )
}

/// Only the section of the current page is open.
fn navigation(current: &str) -> String {
    let sections = CONTENTS.chunk_by(|one, next| one.section == next.section).map(|links| {
        let items = links.iter().map(|link| {
            let mark = if link.url == current { " aria-current=\"page\"" } else { "" };
            format!("<li><a href=\"{}\"{mark}>{}</a></li>", link.url, escape(link.text))
        });
        let open = if links.iter().any(|link| link.url == current) { " open" } else { "" };
        let (name, items) = (escape(links[0].section), String::from_iter(items));
        format!("<details{open}><summary>{name}</summary><ul>{items}</ul></details>")
    });
    sections.collect()
}

pub(crate) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
