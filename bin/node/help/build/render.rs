//! Converts one Markdown page to HTML and to plain text, and its relative links to URLs under `/help`.

use pulldown_cmark::{Alignment, CowStr, Event, Options, Parser, Tag, TagEnd, html::push_html};

#[derive(Default)]
pub(crate) struct Page {
    pub(crate) html: String,
    pub(crate) sections: Vec<Section>,
    pub(crate) links: Vec<Link>,
}

/// A heading, and the text up to the next one.
pub(crate) struct Section {
    pub(crate) level: usize,
    pub(crate) anchor: String,
    pub(crate) heading: String,
    pub(crate) text: String,
}

/// A link or picture whose target is in the repository.
pub(crate) struct Link {
    /// The heading above it.
    pub(crate) section: String,
    pub(crate) text: String,
    /// Whether its text is in backticks.
    pub(crate) is_code: bool,
    /// Its target, from the repository's root.
    pub(crate) path: String,
    pub(crate) url: String,
}

/// Returns the URL of the file with this path from the repository's root.
pub(crate) fn url(path: &str) -> String {
    if path == "README.md" {
        return "/help/overview".to_owned();
    }
    let url = format!("/help/{}", path.trim_start_matches("docs/"));
    match url.strip_suffix(".md") {
        Some(page) => page.trim_end_matches("/README").to_lowercase(),
        None => url,
    }
}

pub(crate) fn render(path: &str, markdown: &str) -> Page {
    let options = Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH;
    let events: Vec<_> = Parser::new_ext(markdown, options).collect();
    let (mut page, mut output) = (Page::default(), Vec::new());
    for (position, event) in events.iter().enumerate() {
        let (mut event, rest) = (event.clone(), &events[position + 1..]);
        if let Event::Start(Tag::Heading { level, id, .. }) = &mut event {
            *id = Some(page.add_section(*level as usize, plain_text(rest)).into());
        } else if let Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) =
            &mut event
            && !dest_url.contains(':')
        {
            *dest_url = page.add_link(path, dest_url, rest).into();
        } else if let Event::Start(Tag::Table(alignments)) = &mut event {
            // They would become inline styles, which the content security policy forbids.
            alignments.fill(Alignment::None);
        } else if let Event::Html(text) | Event::InlineHtml(text) = event {
            event = Event::Text(text);
        }
        if let Some(section) = page.sections.last_mut() {
            section.text += text_of(&event);
        }
        if matches!(event, Event::End(TagEnd::Heading(_)))
            && let Some(section) = page.sections.last_mut()
        {
            section.text.clear();
        }
        output.push(event);
    }
    push_html(&mut page.html, output.into_iter());
    // Wide tables and code scroll, which the keyboard can do only in an element with the focus.
    page.html = (page.html.replace("<pre>", "<pre tabindex=\"0\">"))
        .replace("<table>", "<div class=\"table\" tabindex=\"0\"><table>")
        .replace("</table>", "</table></div>");
    page
}

impl Page {
    /// Returns the anchor that GitHub gives the heading, so that links work in both places.
    fn add_section(&mut self, level: usize, heading: String) -> String {
        let kept = heading.chars().filter(|it| it.is_alphanumeric() || " -_".contains(*it));
        let anchor = String::from_iter(kept).to_lowercase().replace(' ', "-");
        let anchor = match self.sections.iter().filter(|it| it.heading == heading).count() {
            0 => anchor,
            earlier => format!("{anchor}-{earlier}"),
        };
        self.sections.push(Section { level, anchor: anchor.clone(), heading, text: String::new() });
        anchor
    }

    /// Returns the URL of a link on the page `from`. `rest` are the events after its start.
    fn add_link(&mut self, from: &str, target: &CowStr<'_>, rest: &[Event<'_>]) -> String {
        let (file, fragment) = target.split_at(target.find('#').unwrap_or(target.len()));
        let mut parts: Vec<_> = from.split('/').collect();
        for part in [".."].into_iter().chain(file.split('/')).filter(|_| !file.is_empty()) {
            match part {
                ".." => drop(parts.pop()),
                name => parts.push(name),
            }
        }
        let path = parts.join("/");
        let url = url(&path) + fragment;
        self.links.push(Link {
            section: self.sections.last().map(|it| it.heading.clone()).unwrap_or_default(),
            text: plain_text(rest),
            is_code: matches!(rest, [Event::Code(_), Event::End(_), ..]),
            path,
            url: url.clone(),
        });
        url
    }
}

/// Returns the text up to the end of the current element.
fn plain_text(events: &[Event<'_>]) -> String {
    let mut depth = 0;
    let inner = events.iter().take_while(|event| {
        depth +=
            i32::from(matches!(event, Event::Start(_))) - i32::from(matches!(event, Event::End(_)));
        depth >= 0
    });
    inner.map(text_of).collect()
}

fn text_of<'a>(event: &'a Event<'_>) -> &'a str {
    if let Event::Text(text) | Event::Code(text) = event {
        return text;
    }
    let is_break = matches!(
        event,
        Event::SoftBreak | Event::End(TagEnd::Paragraph | TagEnd::Item | TagEnd::TableCell)
    );
    if is_break { " " } else { "" }
}
