//! Tests of the Markdown parser. Trees are written as `<kind=value children>`, without their markup.

use chat::limits::TEXT_BYTES_MAX;
use proptest::{prelude::*, test_runner::RngSeed};

use super::*;

const NAMES: [&str; 5] = ["bob", "bob.lee", "eve_", "all-in", EVERYONE];

fn parsed(text: &str) -> Vec<Node> {
    let nodes = parse(text, &mut |name| NAMES.contains(&name));
    let typed: String = descendants(&nodes).iter().map(|node| node.text.as_str()).collect();
    assert_eq!(typed, text, "the tree is lossless");
    nodes
}

fn written(nodes: &[Node]) -> String {
    let write = |node: &Node| {
        if node.kind == Kind::Text {
            return node.text.clone();
        }
        let is_bare_link = node.value.as_ref() == Some(&node.text);
        let value = node.value.as_ref().filter(|_| !is_bare_link);
        let value = value.map_or_else(String::new, |value| format!("={value}"));
        let checked = node.checked.map_or("", |is_done| if is_done { "☑" } else { "☐" });
        format!("<{:?}{value}{checked} {}{}>", node.kind, node.text, written(&node.children))
    };
    nodes.iter().filter(|node| node.kind != Kind::Markup).map(write).collect()
}

#[track_caller]
fn assert_blocks(cases: &[(&str, &str)]) {
    let wrong = cases.iter().map(|(text, expected)| (text, written(&parsed(text)), expected));
    let wrong: Vec<_> = wrong.filter(|(_, found, expected)| found != *expected).collect();
    assert!(wrong.is_empty(), "text, found and expected: {wrong:#?}");
}

#[track_caller]
fn assert_inline(cases: &[(&str, &str)]) {
    let wrapped: Vec<_> = cases.iter().map(|(_, inner)| format!("<Paragraph {inner}>")).collect();
    let cases = cases.iter().zip(&wrapped).map(|((text, _), expected)| (*text, expected.as_str()));
    assert_blocks(&cases.collect::<Vec<_>>());
}

fn values(text: &str, kind: Kind) -> Vec<String> {
    let nodes = parsed(text);
    let found = descendants(&nodes).into_iter().filter(|node| node.kind == kind);
    found.filter_map(|node| node.value.clone()).collect()
}

#[test]
fn emphasis_and_code_nest() {
    assert_inline(&[
        ("**a** *b* _c_ ~~d~~ `e`", "<Bold a> <Italic b> <Italic c> <Strike d> <Code e>"),
        ("**bold and *italic***", "<Bold bold and <Italic italic>>"),
        ("***both***", "<Italic <Bold both>>"),
        ("~~**no**~~ (_so_)", "<Strike <Bold no>> (<Italic so>)"),
        ("**Note:** read", "<Bold Note:> read"),
        ("**[label](https://a.example)**", "<Bold <Link=https://a.example label>>"),
        ("这是**重点**内容", "这是<Bold 重点>内容"),
        ("这是**「重点」。**内容", "这是<Bold 「重点」。>内容"),
        ("`*a* @bob https://a.example`", "<Code *a* @bob https://a.example>"),
        ("``a ` b`` ```one line``` ` ``` `", "<Code a ` b> <Code one line> <Code  ``` >"),
        ("*so* SELECT a.*, b.* FROM t", "<Italic so> SELECT a.*, b.* FROM t"),
        ("*a and *b*", "*a and <Italic b>"),
        ("**https://a.example**", "<Bold <Link https://a.example>>"),
        ("_https://a.example/a_b_", "<Italic <Link https://a.example/a_b>>"),
    ]);
}

#[test]
fn a_tab_after_code_in_a_heading_is_not_part_of_the_code() {
    assert_blocks(&[("# `a`\t", "<Heading=1 <Code a>>")]);
}

#[test]
fn code_keeps_an_escaped_backtick_at_its_end() {
    assert_inline(&[("`a\u{206e}``", "<Code a`>"), ("``\u{206e}``` b", "<Code `> b")]);
}

#[test]
fn a_table_rule_needs_a_dash_in_every_cell() {
    assert_eq!(plain_text(&parsed("a|b\n-|:")), "a|b\n-|:");
}

#[test]
fn an_indented_table_row_hides_no_cell() {
    assert!(plain_text(&parsed("|a|b|\n|-|-|\n |c|d|")).ends_with("|c|d|"));
}

#[test]
fn ordinary_text_stays_as_typed() {
    let texts = [
        "SELECT a.*, b.* FROM t",
        "имя_файла_новое snake_case_name",
        "*.log,*.tmp",
        "__init__.py and __init__",
        "2*3*4 and 2 * 3 * 4 and x**2 + y**2",
        r"¯\_(ツ)_/¯ C:\dir\*.* \*a\*",
        "src/**/*.js and lib/**/*.js",
        "~/a ~/b ~5 to ~6",
        "f(*args, **kwargs) /* so */ char *a, *b;",
        "y = a[:100:2] at 12:100:30, std::x::y",
        "`open and a `` b and **open",
        "<b>bold</b> <!-- c --> &amp; &#60; <script>",
        "    indented\n\n\n\tlines  \n  end: ",
        "Title\n===\n---\n***\n* * *\n___",
        "+ added\n-\n1.\n2026. What a year\n>:( >_<\n>>> 1\n#\n####### x",
        "[a]: /url\n[a] arr[i](x) [x](javascript:alert(1))",
        "a | b\nc | d",
    ];
    assert_inline(&texts.map(|text| (text, text)));
}

#[test]
fn a_fence_hides_only_a_language_name() {
    assert_blocks(&[
        ("```ls\npwd```", "<CodeBlock ls\npwd>"),
        ("```js\nlet a;\n\n> b\n```\nso", "<CodeBlock=js let a;\n\n> b><Paragraph so>"),
        ("```select 1\nfrom x\n```", "<CodeBlock select 1\nfrom x>"),
        ("run ```\na\n``` now", "<Paragraph run ><CodeBlock a><Paragraph  now>"),
        ("> ```\n> x = 1\n>\n>   y\n> ```", "<CodeBlock x = 1\n\n  y>"),
        ("  ```sh\n  make\n\n    all\n  ```", "<CodeBlock=sh make\n\n  all>"),
        ("  ```\nless\n  more\n```", "<CodeBlock less\n  more>"),
        ("```\n> prompt\n```", "<CodeBlock > prompt>"),
        (
            "1. Run\n   ```\n   make all\n   ```\n    - then",
            "<List <Item=1. Run>><CodeBlock make all><List <Item then>>",
        ),
        ("````\n```\n````", "<CodeBlock ```>"),
        ("```\n```", "<CodeBlock >"),
        ("```\nnever **closed**", "<CodeBlock never **closed**>"),
        ("~~~\n```\n~~~", "<CodeBlock ```>"),
        ("type ``` to start\ncode", "<Paragraph type ``` to start\ncode>"),
    ]);
}

#[test]
fn a_plain_line_ends_a_quote_a_list_and_a_table() {
    assert_blocks(&[
        ("> a\n> b\nyes", "<Quote <Paragraph a\nb>><Paragraph yes>"),
        ("do:\n- a\n  - b\nend", "<Paragraph do:><List <Item a<List <Item b>>>><Paragraph end>"),
        ("3. a\n7. b", "<List <Item=3. a><Item=7. b>>"),
        ("- [x] done\n- [ ] open", "<List <Item☑ done><Item☐ open>>"),
        ("# One\n### C #\ntext", "<Heading=1 One><Heading=3 C #><Paragraph text>"),
        (
            "| a | b |\n|---|--:|\n| `1` | 2 |\nend",
            "<Table <Row <Cell a><Cell=right b>><Row <Cell <Code 1>><Cell=right 2>>><Paragraph end>",
        ),
        ("a|b\n-|-\n1|2|3", "<Table <Row <Cell a><Cell b>>><Paragraph 1|2|3>"),
    ]);
}

#[test]
fn a_bare_link_ends_before_punctuation() {
    for (text, url) in [
        ("见 https://example.org，谢谢", "https://example.org"),
        ("见https://example.org谢谢", "https://example.org"),
        ("„https://example.org/a“", "https://example.org/a"),
        ("https://example.org/wiki/Moore's_law", "https://example.org/wiki/Moore's_law"),
        ("https://zh.example/wiki/中文。", "https://zh.example/wiki/中文"),
        ("see https://a.example/b.", "https://a.example/b"),
        ("(https://a.example/b)", "https://a.example/b"),
        ("https://a.example/b_(c)", "https://a.example/b_(c)"),
        ("https://a.example/_a_/*b*/c_", "https://a.example/_a_/*b*/c_"),
        ("https://a.example/?q=1&r=2!", "https://a.example/?q=1&r=2"),
        ("<https://a.example/>", "https://a.example/"),
        ("so...HTTP://A.example", "HTTP://A.example"),
        ("www.a.example/b", "https://www.a.example/b"),
        ("[mail](mailto:a@b.example)", "mailto:a@b.example"),
        ("[a](https://a.example/?q=1&r=_2_#x)", "https://a.example/?q=1&r=_2_#x"),
    ] {
        assert_eq!(values(text, Kind::Link), [url], "{text}");
    }
}

#[test]
fn only_web_and_mail_addresses_are_links() {
    for text in [
        "javascript:alert(1) data:text/html,x file:///etc/passwd ftp://a.example //a.example",
        "http:// www. mail@www.a.example main.py",
        "[a](javascript:x) [a](//a.example) [a](/path) [a](data:x)",
    ] {
        assert_eq!(values(text, Kind::Link), [""; 0], "{text}");
    }
    assert_inline(&[
        ("![alt](https://a.example/i.png)", "![alt](<Link https://a.example/i.png>)"),
        ("[a](https://a.example \"title\")", "[a](<Link https://a.example> \"title\")"),
        ("[](https://a.example)", "[](<Link https://a.example>)"),
    ]);
}

#[test]
fn a_whole_name_outside_code_is_a_mention() {
    for text in [
        "@BoB, hi",
        "hi @bob.",
        "(@bob)",
        "@bob's",
        "hi...@bob",
        "@bob...well",
        "cc:@bob",
        "@bobさん",
        "你好@bob",
        "_@bob_",
        "~~@bob~~",
        "@nobody @bob",
        "> - @bob",
        "```\nx = 1```\n@bob look",
        "`a` @bob `b`",
        "a ` @bob",
        "`a\n\n@bob`",
        "```a``` @bob",
    ] {
        assert_eq!(values(text, Kind::Mention), ["bob"], "{text:?}");
    }
    assert_eq!(values("@bob.lee, @eve_/@Bob", Kind::Mention), ["bob.lee", "eve_", "bob"]);
    let everyone = values("@all @Here! @channel: @everyone @all-in", Kind::Mention);
    assert_eq!(everyone, ["all", "all", "all", "all", "all-in"]);
}

#[test]
fn other_uses_of_the_at_sign_mention_nobody() {
    for text in [
        "@all-hands is at 3",
        "npm i @here/maps-api",
        "@bob.smyth @bobby @bob-san @bobé @ bob @",
        "https://example.org/?u=@bob a.com/@bob",
        "rob@bob müller@bob.com @bob@example.org",
        "[@bob](https://a.example)",
        "`@bob` a `` @bob ` @bob `` b",
        "```js\n@bob\n",
        "hi\n~~~\n@bob\n```\n@bob\n~~~\n",
        "x ```\n@bob\n``` y",
        "  ````\n@bob\n```\n@bob\n````",
    ] {
        assert_eq!(values(text, Kind::Mention), [""; 0], "{text:?}");
    }
}

#[test]
fn channel_names_and_shortcodes_are_recognized() {
    assert_inline(&[
        ("in #Ops. C# a/#b &#60;", "in <Channel=ops #Ops>. C# a/#b &#60;"),
        (":tada::+1: :ship.it:", "<Emoji=🎉 :tada:><Emoji=👍 :+1:> <Emoji :ship.it:>"),
        (":white_check_mark: `:tada:`", "<Emoji=✅ :white_check_mark:> <Code :tada:>"),
    ]);
}

#[test]
fn plain_text_has_no_markup() {
    let text = "**Look:**\n> a `b`\n- [c](https://a.example)\n```js\nd\n```\nx|y\n-|-";
    assert_eq!(plain_text(&parsed(text)), "Look:\na b\nc\nd\nx y");
}

#[test]
fn a_text_past_a_limit_is_plain() {
    let is_plain = |text: &str| descendants(&parsed(text)).len() == 2;
    // The root and the paragraph are levels too.
    let quotes = |count| format!("{}a", "> ".repeat(count));
    assert!(!is_plain(&quotes(DEPTH_MAX - 2)) && is_plain(&quotes(DEPTH_MAX - 1)));
    let (header, rule) = ("a|".repeat(2_000), "-|".repeat(2_000));
    assert!(is_plain(&format!("{header}\n{rule}\n{}", "a|\n".repeat(2_000))));
    // A paragraph, and a mention after each space but the first.
    let mentions = |count| vec!["@bob"; count].join(" ");
    assert!(!is_plain(&mentions(NODES_MAX / 2)) && is_plain(&mentions(NODES_MAX / 2 + 1)));
}

#[test]
fn the_longest_pathological_texts_are_lossless() {
    let units = [
        "*",
        "*a ",
        "**a",
        "a** ",
        "_a_",
        "~~",
        "`",
        "` `` ",
        "```\n",
        "a ```",
        "> ",
        "- ",
        "- a\n",
        "@",
        "@a-",
        ":a",
        "https://",
        "www.",
        "(",
        "[",
        "[a](",
        "|",
        "a|b\n-|-\n",
        "\n",
    ];
    for unit in units {
        parsed(&unit.repeat(TEXT_BYTES_MAX / unit.len()));
    }
}

fn texts() -> impl Strategy<Value = String> {
    let parts = [
        "*",
        "**",
        "_",
        "~~",
        "`",
        "```",
        "~~~",
        "\n",
        "\n",
        " ",
        " ",
        "    ",
        "\t",
        "Q",
        "Q",
        "é",
        "中",
        "。",
        "@bob",
        "@eve_",
        "@all",
        "> ",
        "- ",
        "1. ",
        "# ",
        "[ ] ",
        "[",
        "]",
        "(",
        ")",
        "](https://u.example)",
        "|",
        "\n-|-\n",
        "https://a.example",
        "www.b.example",
        ".",
        ":",
        "!",
        "\\",
        "<",
        "&",
        "=",
        "+",
        "-",
        "\"",
    ];
    prop::collection::vec(prop::sample::select(parts.to_vec()), 0..24)
        .prop_map(|parts| parts.concat())
}

proptest! {
    // Every run checks the same texts. Set `PROPTEST_RNG_SEED` to a number to check others.
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(20_000) })]

    /// The generated texts use `Q`, `é` and `中` as their words. Only a labelled link's URL may hide letters.
    #[test]
    fn formatting_hides_nothing_but_markup(text in texts()) {
        let nodes = parsed(&text);
        let is_syntax = |c: char| c.is_whitespace() || "*_~`>-#[]|1.)".contains(c);
        for parent in descendants(&nodes).into_iter().chain([&Node::parent(Kind::Paragraph, nodes.clone())]) {
            let url = parent.value.as_ref().map(|url| format!("]({url})")).unwrap_or_default();
            for markup in parent.children.iter().filter(|node| node.kind == Kind::Markup) {
                let mut hidden = markup.text.replace(&url, "");
                if parent.kind == Kind::Table {
                    // A colon beside a dash aligns a column.
                    hidden = hidden.replace(":-", "-").replace("-:", "-");
                }
                prop_assert!(hidden.chars().all(is_syntax), "{:?} in {:?}", hidden, text);
            }
        }
    }

    #[test]
    fn the_highlighted_mentions_are_the_notified_ones(text in texts()) {
        let notified = values(&text, Kind::Mention);
        prop_assert_eq!(parse_sent(&text, &notified), parsed(&text));
    }
}
