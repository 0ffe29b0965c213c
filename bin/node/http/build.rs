//! Bundles the web client: inlines its modules and stylesheets into `index.html`, so that a browser loads one build
//! in one response, whichever node serves it. The part that is the same for all clusters is compressed here.
//!
//! `style.css` comes first, then the files in `styles/` by name. The files that the page loads by URL are
//! listed for `/assets/`.
//!
//! Each module becomes a function that returns its exports, in dependency order. Only the import and export forms
//! that the web client uses are supported; any other is reported with its line number. Indentation, inline types and the
//! comments that start a line are left out.

#[path = "build/template_literals.rs"]
mod template_literals;

use std::{
    collections::BTreeMap,
    env,
    error::Error,
    fs,
    path::{Path, PathBuf},
};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const MAIN: &str = "main.js";
/// The tags in `index.html` that are replaced by inline content.
const SCRIPT: &str = "<script type=\"module\" src=\"/assets/main.js\"></script>";
const STYLE: &str = "<link rel=\"stylesheet\" href=\"/assets/style.css\">";
/// The last cluster-specific placeholder. Everything after its line is the same for all clusters.
const LAST_PLACEHOLDER: &str = "{{page}}";
/// The level for both formats. Above it, Brotli would slow every build down.
const COMPRESSION_LEVEL: u8 = 9;

fn main() -> Result<()> {
    println!("cargo::rerun-if-changed=../assets");
    let assets = Path::new("../assets");
    let read = |name: &str| {
        fs::read_to_string(assets.join(name)).map_err(|error| format!("assets/{name}: {error}"))
    };
    let mut modules = Modules { read: &read, state: BTreeMap::new(), bundle: String::new() };
    modules.add(MAIN)?;
    let index = read("index.html")?;
    let page = inline(
        &index,
        SCRIPT,
        "script type=\"module\"",
        &without_inline_types(&without_empty_lines(&modules.bundle)),
    )?;
    let files = list(assets, "")?;
    let mut styles = read("style.css")?;
    for name in files.iter().filter(|name| name.starts_with("styles/")) {
        styles.push_str(&read(name)?);
    }
    let page = inline(&page, STYLE, "style", &without_empty_lines(&without_comments(&styles)))?;
    let last = page.find(LAST_PLACEHOLDER).ok_or("assets/index.html lacks {{page}}")?;
    let end = page.get(last..).and_then(|rest| rest.find('\n')).ok_or("{{page}} has a line")?;
    let (head, rest) = page.split_at(last + end + 1);
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo names OUT_DIR")?);
    fs::write(out.join("assets.rs"), asset_table(&files)?)?;
    fs::write(out.join("catalogs.rs"), compressed_catalogs(assets, &files, &out)?)?;
    fs::write(out.join("head.html"), head)?;
    fs::write(out.join("rest.html"), rest)?;
    fs::write(
        out.join("rest.deflate"),
        miniz_oxide::deflate::compress_to_vec(rest.as_bytes(), COMPRESSION_LEVEL),
    )?;
    fs::write(out.join("rest.br"), brotli_blocks(rest)?)?;
    Ok(())
}

/// Compresses `text` into Brotli meta-blocks that can follow any others, without the stream's header and end.
fn brotli_blocks(text: &str) -> Result<Vec<u8>> {
    let parameters = brotli::enc::BrotliEncoderParams {
        quality: COMPRESSION_LEVEL.into(),
        // `web_client/compression.rs` declares this window size.
        lgwin: 22,
        size_hint: text.len(),
        catable: true,
        appendable: true,
        use_dictionary: false,
        bare_stream: true,
        byte_align: true,
        ..Default::default()
    };
    let mut blocks = Vec::new();
    brotli::BrotliCompress(&mut text.as_bytes(), &mut blocks, &parameters)?;
    Ok(blocks)
}

/// Compresses the catalogs into `out`, and returns a Rust expression with the code and the content of each. English is
/// part of the page.
fn compressed_catalogs(assets: &Path, files: &[String], out: &Path) -> Result<String> {
    let parameters = brotli::enc::BrotliEncoderParams {
        quality: COMPRESSION_LEVEL.into(),
        ..Default::default()
    };
    let codes = files.iter().filter_map(|name| name.strip_prefix("lang/")?.strip_suffix(".json"));
    let mut rows = Vec::new();
    for code in codes.filter(|code| *code != "en") {
        let mut source = fs::File::open(assets.join(format!("lang/{code}.json")))?;
        let mut compressed = fs::File::create(out.join(format!("{code}.br")))?;
        brotli::BrotliCompress(&mut source, &mut compressed, &parameters)?;
        rows.push(format!(
            "({code:?}, include_bytes!(concat!(env!(\"OUT_DIR\"), \"/{code}.br\")))"
        ));
    }
    Ok(format!("&[{}]", rows.join(",\n")))
}

/// Returns the sorted paths of the files under `prefix`, without hidden files such as an editor's.
fn list(root: &Path, prefix: &str) -> Result<Vec<String>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(root.join(prefix))? {
        let entry = entry?;
        let name = entry.file_name().into_string().map_err(|_name| "a file name is not UTF-8")?;
        if entry.file_type()?.is_dir() {
            files.extend(list(root, &format!("{prefix}{name}/"))?);
        } else if !name.starts_with('.') {
            files.push(format!("{prefix}{name}"));
        }
    }
    files.sort();
    Ok(files)
}

/// Returns a Rust expression with the path, content type and content of every file that is not part of the page
/// or of the service worker.
fn asset_table(files: &[String]) -> Result<String> {
    let mut rows = Vec::new();
    for name in files.iter().filter(|name| !name.starts_with("lang/")) {
        let kind = match name.rsplit('.').next() {
            Some("css" | "html" | "js") => continue,
            Some("json") => "application/json",
            Some("png") => "image/png",
            Some("svg") => "image/svg+xml",
            Some("txt") => "text/plain; charset=utf-8",
            Some("webmanifest") => "application/manifest+json",
            _ => return Err(format!("assets/{name} has an unknown file type").into()),
        };
        let path = format!("concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/../assets/{name}\")");
        rows.push(format!("({name:?}, {kind:?}, include_bytes!({path}))"));
    }
    Ok(format!("&[{}]", rows.join(",\n")))
}

/// Replaces the tag `placeholder` with an inline element that contains `text`.
fn inline(page: &str, placeholder: &str, tag: &str, text: &str) -> Result<String> {
    let name = tag.split(' ').next().unwrap_or(tag);
    // These would end the element or start an HTML comment.
    for sequence in [format!("</{name}"), "<!--".to_owned()] {
        if text.contains(&sequence) {
            return Err(format!(
                "the inlined {name} contains {sequence}: split it into two strings"
            )
            .into());
        }
    }
    let (before, after) = page
        .split_once(placeholder)
        .ok_or_else(|| format!("assets/index.html lacks {placeholder}"))?;
    Ok(format!("{before}<{tag}>\n{text}</{name}>{after}"))
}

struct Modules<'a> {
    read: &'a dyn Fn(&str) -> std::result::Result<String, String>,
    /// True once a module is bundled, false while its imports are being processed.
    state: BTreeMap<String, bool>,
    bundle: String,
}

impl Modules<'_> {
    /// Adds a module after its imports.
    fn add(&mut self, name: &str) -> Result<()> {
        match self.state.get(name) {
            Some(true) => return Ok(()),
            Some(false) => {
                return Err(format!("assets/{name} is part of an import cycle").into());
            }
            None => {}
        }
        if let Some(other) = self.state.keys().find(|other| scope(other) == scope(name)) {
            return Err(format!(
                "assets/{name} and assets/{other} get the same name in the bundle: rename one"
            )
            .into());
        }
        self.state.insert(name.to_owned(), false);
        let text = without_comments(&(self.read)(name)?);
        let (mut body, mut exports) = (String::new(), Vec::new());
        let mut lines = text.lines().enumerate();
        while let Some((at, line)) = lines.next() {
            let unsupported =
                || format!("assets/{name}:{}: unsupported import or export: {line}", at + 1);
            if template_literals::leaves_template_open(line) {
                let fix =
                    "write a line break as \\n, and a backtick in a regular expression as \\x60";
                return Err(format!(
                    "assets/{name}:{}: a template literal must end on its line: {fix}",
                    at + 1
                )
                .into());
            } else if let Some((target, from)) = json_import(line) {
                let json = without_comments(&(self.read)(&resolve(name, from))?);
                body.push_str(&format!("const {target} = {};\n", json.trim_end()));
            } else if line.starts_with("import ") {
                let mut statement = line.to_owned();
                while !statement.ends_with(';') {
                    statement.push_str(lines.next().ok_or_else(unsupported)?.1.trim());
                }
                let (names, from) = import(&statement).ok_or_else(unsupported)?;
                let from = resolve(name, from);
                self.add(&from)?;
                body.push_str(&format!("const {{{}}} = {};\n", names.join(","), scope(&from)));
            } else if let Some(declared) = line.strip_prefix("export ") {
                exports.push(export(declared).ok_or_else(unsupported)?.to_owned());
                body.push_str(declared);
                body.push('\n');
            } else {
                body.push_str(line);
                body.push('\n');
            }
        }
        let (target, exports) = (scope(name), exports.join(","));
        self.bundle.push_str(&format!(
            "const {target} = (() => {{\n{body}return {{{exports}}};\n}})();\n"
        ));
        self.state.insert(name.to_owned(), true);
        Ok(())
    }
}

/// Removes indentation and the comments that start a line, and keeps line numbers. This is no parser, so a
/// template literal must not span lines.
fn without_comments(text: &str) -> String {
    let mut code = String::new();
    let mut is_in_block = false;
    for line in text.lines() {
        let start = line.trim_start();
        if is_in_block || start.starts_with("/*") {
            let rest = start.split_once("*/").map(|(_, rest)| rest);
            is_in_block = rest.is_none();
            code.push_str(rest.unwrap_or_default());
        } else if !start.starts_with("//") {
            code.push_str(start);
        }
        code.push('\n');
    }
    code
}

fn without_empty_lines(text: &str) -> String {
    text.split_inclusive('\n').filter(|line| *line != "\n").collect()
}

/// Removes the type comments within lines, such as `/** @type {Event} */`.
fn without_inline_types(text: &str) -> String {
    let mut code = String::new();
    for mut line in text.split_inclusive('\n') {
        while let Some((before, comment)) = line.split_once("/** @")
            && let Some((_, after)) = comment.split_once("*/ ")
        {
            code.push_str(before);
            line = after;
        }
        code.push_str(line);
    }
    code
}

/// Parses `import { a, b } from './x.js';` into its names and its path.
fn import(line: &str) -> Option<(Vec<&str>, &str)> {
    let (names, from) = line.strip_prefix("import {")?.split_once('}')?;
    let from = from.trim().strip_prefix("from")?.trim().trim_end_matches(';');
    let from = from.trim_matches(['\'', '"']);
    let is_supported = from.starts_with('.') && !names.contains(" as ");
    let names = names.split(',').map(str::trim).filter(|name| !name.is_empty());
    is_supported.then(|| (names.collect(), from))
}

/// Parses `import A from './a.json' with { type: 'json' };` into its name and its path.
fn json_import(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("import ")?.strip_suffix("' with { type: 'json' };")?.split_once(" from '")
}

/// Returns the name that a declaration exports.
fn export(declared: &str) -> Option<&str> {
    let declared = declared.strip_prefix("async ").unwrap_or(declared);
    let kinds = ["function ", "const ", "class "];
    let name = kinds.iter().find_map(|kind| declared.strip_prefix(kind))?;
    let end = name.find(|c: char| !c.is_alphanumeric() && c != '_' && c != '$')?;
    name.get(..end).filter(|name| !name.is_empty())
}

/// Resolves `path` relative to the module `name`.
fn resolve(name: &str, path: &str) -> String {
    let mut parts: Vec<&str> = name.split('/').collect();
    parts.pop();
    for part in path.split('/') {
        match part {
            "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// Returns the name of the constant that holds a module's exports.
fn scope(name: &str) -> String {
    format!("${}", name.trim_end_matches(".js").replace(['/', '-', '.'], "_"))
}
