//! Renders the manual: `docs/README.md`, and every page and file that can be reached from it by links.
//!
//! The sections and links of that first page become the navigation.

#[path = "build/render.rs"]
mod render;

use std::{
    collections::{BTreeSet, VecDeque},
    env,
    error::Error,
    fmt::Write as _,
    fs,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    path::PathBuf,
};

use render::{Link, Page, render, url};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The repository, from this crate's directory.
const ROOT: &str = "../../..";
const CONTENTS: &str = "docs/README.md";
/// The page that links each finding's code to its explanation.
const FINDINGS: &str = "docs/operations/monitoring.md";

fn main() -> Result<()> {
    let (mut pages, mut files, mut tables) = (String::new(), String::new(), String::new());
    let mut queue = VecDeque::from([CONTENTS.to_owned()]);
    let mut seen = BTreeSet::from([CONTENTS.to_owned()]);
    let mut hash = DefaultHasher::new();
    (include_str!("src/style.css"), include_str!("../assets/icon.svg")).hash(&mut hash);
    while let Some(path) = queue.pop_front() {
        println!("cargo::rerun-if-changed={ROOT}/{path}");
        let bytes = fs::read(format!("{ROOT}/{path}"))
            .map_err(|error| format!("the manual links to {path}: {error}"))?;
        bytes.hash(&mut hash);
        if !path.ends_with(".md") {
            let content = format!("concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/{ROOT}/{path}\")");
            writeln!(files, "File {{ url: {:?}, bytes: include_bytes!({content}) }},", url(&path))?;
            continue;
        }
        let page = render(&path, str::from_utf8(&bytes)?);
        let linked = page.links.iter().map(|link| link.path.clone());
        queue.extend(linked.filter(|path| seen.insert(path.clone())));
        if path == CONTENTS {
            tables += &link_table("CONTENTS", &mut page.links.iter());
        } else if path == FINDINGS {
            tables += &link_table("FINDINGS", &mut page.links.iter().filter(|it| it.is_code));
        }
        pages += &page_row(&path, &page);
    }
    let code = format!(
        "const CONTENT_HASH: &str = \"{:x}\";\nconst PAGES: &[Page] = &[{pages}];\n\
         const FILES: &[File] = &[{files}];\n{tables}",
        hash.finish()
    );
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo names OUT_DIR")?);
    Ok(fs::write(out.join("manual.rs"), code)?)
}

fn page_row(path: &str, Page { html, sections, .. }: &Page) -> String {
    let title = sections.first().map_or(path, |it| &it.heading);
    let sections = sections.iter().map(|it| {
        let render::Section { level, anchor, heading, text } = it;
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        format!("Section {{ level: {level}, anchor: {anchor:?}, heading: {heading:?}, text: {text:?} }},")
    });
    let (url, sections) = (url(path), String::from_iter(sections));
    format!(
        "Page {{ source: {path:?}, url: {url:?}, title: {title:?}, html: {html:?}, sections: &[{sections}] }},\n"
    )
}

fn link_table(name: &str, links: &mut dyn Iterator<Item = &Link>) -> String {
    let rows = links.map(|Link { section, text, url, .. }| {
        format!("Link {{ section: {section:?}, text: {text:?}, url: {url:?} }},")
    });
    format!("const {name}: &[Link] = &[{}];\n", String::from_iter(rows))
}
