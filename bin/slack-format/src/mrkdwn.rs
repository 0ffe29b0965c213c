//! Parses Slack's `mrkdwn` into styled lines, and converts it to Markdown.

use words::{is_word, leading_names};

use crate::{
    date, emoji,
    inline::{Line, Piece, Style, code_block},
    text::{FENCE, clean, code_length, decode_entities, web_url},
};

/// The delimiters of emphasis, in the order of a [`Style`].
const DELIMITERS: [char; 3] = ['_', '~', '*'];

/// The markup that a text can contain.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Dialect {
    /// Only emoji names.
    Plain,
    /// Only Slack's own markup.
    Verbatim,
    /// Slack's markup, and mentions written as `@name`.
    Slack,
    /// Slack's markup and Markdown, because a webhook's sender may be written for Mattermost. `*this*` is bold.
    Mixed,
    /// Markdown, with Slack's links and mentions.
    Mattermost,
}

impl Dialect {
    const fn has_markdown(self) -> bool {
        matches!(self, Self::Mixed | Self::Mattermost)
    }

    const fn prose(self, text: String) -> Piece {
        if self.has_markdown() { Piece::Markdown(text) } else { Piece::Text(text) }
    }
}

/// Converts a text to Markdown.
pub(crate) fn to_markdown(mrkdwn: &str, dialect: Dialect) -> String {
    let text = clean(mrkdwn);
    let (mut lines, mut rest, mut quotes_all) = (Vec::new(), text.as_str(), false);
    while !rest.is_empty() {
        let content = after_quote_sign(rest).filter(|_| dialect != Dialect::Plain);
        let nested = content.and_then(after_quote_sign);
        let all = nested.and_then(after_quote_sign).filter(|_| !dialect.has_markdown());
        let content = all.or_else(|| content.filter(|_| nested.is_none()));
        quotes_all |= all.is_some();
        let mut parser =
            Parser::new(content.map_or(rest, |it| it.strip_prefix(' ').unwrap_or(it)), dialect);
        let code = parser.parse_line();
        rest = parser.rest();
        let line = parser.into_line().to_markdown();
        if code.is_none() || !line.trim().is_empty() {
            lines.push(if quotes_all || content.is_some() { format!("> {line}") } else { line });
        }
        lines.extend(code);
    }
    lines.join("\n")
}

fn after_quote_sign(text: &str) -> Option<&str> {
    text.strip_prefix("&gt;").or_else(|| text.strip_prefix('>'))
}

/// Converts a title to one line of Markdown whose only markup is invisible. A link becomes its label.
pub(crate) fn to_title(mrkdwn: &str, dialect: Dialect) -> String {
    let text = clean(mrkdwn).split_whitespace().collect::<Vec<_>>().join(" ");
    let mut parser =
        Parser::new(&text, if dialect.has_markdown() { Dialect::Slack } else { dialect });
    parser.has_styles = false;
    parser.parse_line();
    for (piece, _) in &mut parser.pieces {
        if let Piece::Link { label, .. } = piece {
            *piece = Piece::Text(std::mem::take(label));
        }
    }
    parser.into_line().to_markdown()
}

/// Returns the target of the first `<url|label>` in a text.
pub(crate) fn first_web_url(mrkdwn: &str) -> Option<String> {
    let mut targets = mrkdwn.split('<').skip(1).filter_map(|it| it.split_once(['|', '>']));
    targets.find_map(|(target, _)| web_url(&decode_entities(target)))
}

/// The parser of one line.
struct Parser<'a> {
    text: &'a str,
    at: usize,
    dialect: Dialect,
    has_styles: bool,
    pieces: Vec<(Piece, Style)>,
    /// For each style, the piece with the delimiter that has opened it.
    open: [Option<usize>; 3],
    /// The end of the last emoji, which another may follow directly.
    emoji_end: usize,
    /// Whether the current word is a bare URL, which has no markup.
    is_in_url: bool,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str, dialect: Dialect) -> Self {
        let has_styles = dialect != Dialect::Plain;
        Self {
            text,
            at: 0,
            dialect,
            has_styles,
            pieces: Vec::new(),
            open: [None; 3],
            emoji_end: 0,
            is_in_url: false,
        }
    }

    const fn rest(&self) -> &'a str {
        self.text.split_at(self.at).1
    }

    const fn before(&self) -> &'a str {
        self.text.split_at(self.at).0
    }

    fn push(&mut self, piece: Piece, length: usize) {
        self.pieces.push((piece, Style::default()));
        self.at += length;
    }

    fn push_prose(&mut self, length: usize) {
        let prose = self.rest().split_at(length).0;
        self.is_in_url = self.rest().starts_with("://")
            || (self.is_in_url && !prose.contains(char::is_whitespace));
        self.push(self.dialect.prose(decode_entities(prose)), length);
    }

    fn into_line(self) -> Line {
        let mut line = Line::default();
        self.pieces.into_iter().for_each(|(piece, style)| line.push(piece, style));
        line
    }

    /// Parses up to the end of the line, or of a code block, whose Markdown it returns.
    fn parse_line(&mut self) -> Option<String> {
        loop {
            let signs = ['\n', '`', '<', ':', '@', '*', '_', '~'];
            self.push_prose(self.rest().find(signs).unwrap_or_else(|| self.rest().len()));
            let token = match self.rest().chars().next()? {
                '\n' => {
                    self.at += 1;
                    return None;
                }
                '`' if self.has_styles => match self.code() {
                    None => continue,
                    block => return block,
                },
                sign @ ('*' | '_' | '~') if self.has_styles => {
                    self.delimiter(sign);
                    continue;
                }
                '<' if self.dialect != Dialect::Plain => angle(self.rest()),
                ':' if !self.is_in_url => self.emoji(),
                '@' if self.dialect == Dialect::Slack && !self.is_in_url => self.mention(),
                _ => None,
            };
            match token {
                Some((piece, length)) => self.push(piece, length),
                None => self.push_prose(1),
            }
        }
    }

    /// Reads inline code, or returns the Markdown of a code block.
    fn code(&mut self) -> Option<String> {
        let source = self.rest().split_at(code_length(self.rest())).0;
        let ticks = source.len() - source.trim_start_matches('`').len();
        let code = decode_entities(source.trim_matches('`'));
        if self.dialect.has_markdown() {
            if source.contains('\n') {
                self.open = [None; 3];
            }
            self.push_prose(source.len());
        } else if code.is_empty() || !source.ends_with(source.split_at(ticks).0) {
            self.push_prose(ticks);
        } else if ticks < FENCE.len() {
            self.push(Piece::Code(code), source.len());
        } else {
            self.at += source.len();
            self.at += usize::from(self.rest().starts_with('\n'));
            return Some(code_block(&code));
        }
        None
    }

    fn emoji(&mut self) -> Option<(Piece, usize)> {
        let follows_word = self.before().ends_with(|c: char| c.is_ascii_alphanumeric() || c == ':');
        (self.at == self.emoji_end || !follows_word).then_some(())?;
        let (piece, length) = if let Some((emoji, length)) = emoji::shortcode(self.rest()) {
            (self.dialect.prose(emoji.to_owned()), length)
        } else {
            let (name, after) = emoji::between_colons(self.rest())?;
            (chat::limits::is_name(name) && !after.starts_with(is_word)).then_some(())?;
            let custom = format!(":{name}:");
            (
                if self.dialect.has_markdown() {
                    Piece::Markdown(custom)
                } else {
                    Piece::Name(custom)
                },
                name.len() + 2,
            )
        };
        self.emoji_end = self.at + length;
        Some((piece, length))
    }

    fn mention(&self) -> Option<(Piece, usize)> {
        (!self.before().ends_with(|c| is_word(c) || "/=&+".contains(c))).then_some(())?;
        let name = leading_names(self.rest().get(1..)?).last()?;
        Some((Piece::Name(format!("@{name}")), name.len() + 1))
    }

    /// Reads a run of `*`, `_` or `~`. If it closes an earlier one, the pieces between them get its style.
    fn delimiter(&mut self, sign: char) {
        let (before, after) = (self.before(), self.rest().trim_start_matches(sign));
        let length = self.rest().len() - after.len();
        let is_delimiter = match self.dialect {
            Dialect::Verbatim | Dialect::Slack => length == 1 || (length == 2 && sign == '*'),
            Dialect::Mixed => length == 1 && sign != '_',
            Dialect::Plain | Dialect::Mattermost => false,
        };
        // These rules leave words, paths, globs and sums alone, as the Markdown parser does.
        let may_open = !self.is_in_url
            && !before.ends_with(|c: char| is_word(c) || "/\\.=)]".contains(c))
            && after.starts_with(|c: char| !c.is_whitespace() && !".,;)/".contains(c));
        let may_close = before.ends_with(|c: char| !c.is_whitespace() && !"/\\(".contains(c))
            && !after.strip_prefix('.').unwrap_or(after).starts_with(is_word)
            && !after.starts_with('/');
        let own = DELIMITERS.iter().position(|it| *it == sign).unwrap_or_default();
        let opener = self.open[own].filter(|start| self.pieces[*start].0.visible().len() == length);
        if let Some(start) = opener.filter(|_| may_close) {
            self.pieces[start].0 = Piece::Text(String::new());
            self.pieces[start..].iter_mut().for_each(|(_, style)| style[own] = true);
            self.open = self.open.map(|other| other.filter(|other| *other < start));
            self.at += length;
            return;
        }
        if is_delimiter && may_open {
            self.open[own] = Some(self.pieces.len());
        }
        self.push_prose(length);
    }
}

/// Reads the link, mention, channel or date in angle brackets that begins `text`. Returns it with its length.
fn angle(text: &str) -> Option<(Piece, usize)> {
    let rest = text.get(1..)?;
    let (inside, after) = rest.split_at(rest.find(['<', '>'])?);
    let (target, label) = inside.split_once('|').unwrap_or((inside, ""));
    (after.starts_with('>') && !target.contains('\n')).then_some(())?;
    let (target, label) =
        (decode_entities(target), decode_entities(label.trim()).replace('\n', " "));
    let is_one_word = !target.contains(char::is_whitespace);
    let piece = match target.split_at_checked(1)? {
        ("!", command) => special(command, &label)?,
        (sign @ ("@" | "#"), id) => {
            let name = if label.is_empty() { id } else { label.trim_start_matches(sign) };
            (is_one_word && !name.is_empty()).then(|| named(sign, name))?
        }
        _ => {
            let (scheme, rest) = target.split_once(':')?;
            let is_scheme = !scheme.is_empty()
                && scheme.chars().all(|c| c.is_ascii_alphanumeric() || "+-".contains(c));
            let is_link = web_url(&target).is_some()
                || matches!(scheme, "mailto" | "tel" | "sms" | "sip")
                || (is_one_word && is_scheme && rest.starts_with("//"));
            is_link.then(|| styled_link(&label, &target))?
        }
    };
    Some((piece, inside.len() + 2))
}

/// A link whose label may have emoji names, or be code, as a commit's id often is. Other styles of a label are dropped.
fn styled_link(label: &str, target: &str) -> Piece {
    let label = label.replace('&', "&amp;").replace('<', "&lt;");
    let mut parser = Parser::new(&label, Dialect::Verbatim);
    parser.has_styles = !label.contains(FENCE);
    parser.parse_line();
    parser.pieces.retain(|(piece, _)| !piece.visible().is_empty());
    let mut link = Piece::link(
        &parser.pieces.iter().map(|(piece, _)| piece.visible()).collect::<String>(),
        target,
    );
    if let Piece::Link { is_code, .. } = &mut link {
        *is_code = matches!(*parser.pieces, [(Piece::Code(_), _)]);
    }
    link
}

/// A mention or a channel. If the name is not a valid one, a part of it must not be taken for somebody else's.
pub(crate) fn named(sign: &str, name: &str) -> Piece {
    let text = format!("{sign}{}", clean(name).replace('\n', " "));
    if chat::limits::name(name).is_ok() { Piece::Name(text) } else { Piece::Text(text) }
}

/// Converts `<!command|label>`.
pub(crate) fn special(command: &str, label: &str) -> Option<Piece> {
    let fallback = || (!label.is_empty()).then(|| label.to_owned());
    Some(match *command.splitn(4, '^').collect::<Vec<_>>() {
        ["channel" | "everyone" | "group" | "all"] => named("@", "all"),
        ["here"] => named("@", "here"),
        ["subteam", id] => {
            named("@", if label.is_empty() { id } else { label.trim_start_matches('@') })
        }
        ["date", seconds, format, ref url @ ..] => Piece::link(
            &date::format(seconds, format).or_else(fallback)?,
            url.first().unwrap_or(&""),
        ),
        _ => Piece::Text(fallback()?),
    })
}
