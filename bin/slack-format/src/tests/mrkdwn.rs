//! Tests of the conversion from `mrkdwn` to Markdown.

use chat::normalize::marks::{BOUNDARY, ESCAPE};

use crate::mrkdwn::{Dialect, to_markdown};

/// Converts a webhook's text, and shows an escape as `␛` and a boundary as `¦`.
fn markdown(text: &str) -> String {
    to_markdown(text, Dialect::Mixed).replace(ESCAPE, "␛").replace(BOUNDARY, "¦")
}

#[test]
fn slack_markup_is_converted() {
    for (mrkdwn, expected) in [
        ("*a b* _c_ ~d~", "**a b** _c_ ~~d~~"),
        ("*Host:* db1, *~both~*", "**Host:** db1, **~~both¦~~**"),
        ("这是*重点*内容", "这是¦**重点**¦内容"),
        ("*<https://e.org/*a*|b>*", "**[b](https://e.org/*a*)¦**"),
        ("<https://e.org?a=1&amp;b=2>", "https://e.org?a=1&b=2"),
        ("<https://e.org|a &gt; b|c>", "[a > b|c](https://e.org)"),
        ("<https://e.org|a]>", "[a␛]](https://e.org)"),
        ("Down!<https://e.org|see>", "Down!¦[see](https://e.org)"),
        ("<mailto:a@e.org|Ann>", "[Ann](mailto:a@e.org)"),
        ("<ssh://db1|shell>", "shell (ssh://db1)"),
        ("<!channel> <!everyone> <!here|here>", "@all @all @here"),
        ("cc<@ann><@U1|bob>now <#C1|ops>", "cc¦@ann¦@bob¦now #ops"),
        ("<!subteam^S1|@oncall> <!date^1^{date}|1 Jan>", "@oncall January 1, 1970"),
        ("&lt;!channel&gt; &amp;lt; &amp;amp;", "<!channel> &lt; &amp;"),
        ("`*a* &lt;` *b* ```\n*c* <!here>\n``` *d*", "`*a* <` **b** ```\n*c* <!here>\n``` **d**"),
        ("a ` *b*\n`c`", "a ` **b**\n`c`"),
        ("a\r\nb\rc", "a\nb\nc"),
    ] {
        assert_eq!(markdown(mrkdwn), expected);
    }
}

#[test]
fn ordinary_markdown_and_prose_are_unchanged() {
    for text in [
        "## Build\n**bold** ***both*** ~~old~~ [a](https://e.org/a_b)\n* one\n* two\n> quote",
        "| a | b |\n|:--|--:|\n| 1 | 2 |",
        "2*3*4, 2 * 3 * 4, *.log and *.tmp, /var/*/x/*, ~/a ~/b, ~5 s to ~9 s",
        "*/5 * * * *",
        "*open\nclosed*",
        "a < b > c, <div>, Vec<u8>, <!DOCTYPE html>, <!-- a -->, <@>, <# a>, <javascript:a|b>",
    ] {
        assert_eq!(markdown(text), text);
    }
}
