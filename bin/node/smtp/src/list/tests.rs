//! Lists and tables of recipients, as people paste and export them.

use super::*;
use crate::{ADDRESS_BYTES_MAX, Address};

const BOTH: [&str; 2] = ["alice@example.org", "bob@example.org"];

#[track_caller]
fn parsed(list: &str) -> Vec<String> {
    let show = |item: String| {
        Address::parse(&item).map_or_else(|| format!("invalid: {item}"), |it| it.as_str().into())
    };
    split_list(list, false).expect(list).recipients.into_iter().map(show).collect()
}

#[track_caller]
fn skipped(list: &str) -> Vec<String> {
    let show = |row: SkippedRow| format!("{} {} {}", row.line, row.address, row.reason.as_str());
    split_list(list, false).expect(list).skipped.into_iter().map(show).collect()
}

fn refusal(list: &str) -> Option<ListError> {
    split_list(list, false).err()
}

#[test]
fn a_list_is_read_as_mail_programs_and_spreadsheets_copy_it() {
    let list = "\u{feff}\"Doe, Ann\" <Ann@Example.ORG>; 'bob@example.org' <bob@example.org>,\r\n\
                    mailto:c@example.org\td@bücher.example\u{a0}e+x@example.org \n\n\"f@example.org\"\n";
    let expected = [
        "Ann@example.org",
        "bob@example.org",
        "c@example.org",
        "d@xn--bcher-kva.example",
        "e+x@example.org",
        "f@example.org",
    ];
    assert_eq!(parsed(list), expected);
}

#[test]
fn names_and_cells_beside_an_address_are_no_recipients() {
    for line in [
        "Lee, Ann <ann@example.org>",
        "Lee, Ann (Sales, EU) <ann@example.org>",
        "Ann Lee (ann@example.org) <ann@example.org>",
        "Ann@example.org <ann@example.org>",
        "ann@example.org<mailto:ann@example.org>",
        "Ann <ann@example.org<mailto:ann@example.org>>",
        "Ann [mailto:ann@example.org]",
        "ann@example.org (Ann Lee)",
        "To: ann@example.org",
        "À : Lee, Ann <ann@example.org>;",
        "Ann\tLee\tann@example.org\thttps://example.org\n\t\t",
        "\"Ann\",\"Lee\",\"ann@example.org\",42\r\n,,,",
    ] {
        assert_eq!(parsed(line), ["ann@example.org"], "{line}");
    }
    let expected = ["ann@example.org", "invalid: bob.example.org", "invalid: Cy\tLee"];
    assert_eq!(parsed("ann@example.org, bob.example.org\nCy\tLee"), expected);
}

#[test]
fn anything_else_is_reported_and_never_guessed() {
    let long = format!("{}@{}.org", "a".repeat(64), ["b".repeat(62).as_str(); 3].join("."));
    for text in [
        "Ann",
        "Ann ann@example.org",
        "a@example.org <b@example.org>",
        "A <a@example.org> B <b@example.org>",
        "a@localhost",
        "a(b)c@example.org",
        "a(b@example.org",
        "a@example.o(rg",
        "a@127.0.0.1",
        "a@[::1]",
        "jörg@example.org",
        "a%b.org@example.org",
        "a@b@example.org",
        "a..b@example.org",
        "a@example.org.",
        &long,
    ] {
        assert_eq!(parsed(text), [format!("invalid: {text}")]);
    }
    assert!(Address::parse("a@example.org\r\nBcc: b@example.org").is_none());
    assert!(
        Address::parse(long.get(3..).unwrap())
            .is_some_and(|it| it.as_str().len() == ADDRESS_BYTES_MAX)
    );
}

#[test]
fn commas_of_other_scripts_separate_addresses() {
    for separator in ["، ", "،", "؛ ", "、", "､", "，", "；"] {
        assert_eq!(parsed(&BOTH.join(separator)), BOTH, "{separator}");
    }
}

#[test]
fn direction_marks_beside_an_address_are_ignored() {
    for mark in ['\u{200e}', '\u{200f}', '\u{61c}', '\u{202a}', '\u{202c}', '\u{2066}', '\u{2069}']
    {
        for list in [
            "~alice@example.org~, ~bob@example.org~",
            "~\"Lee, Alice\"~ <~alice@example.org~>~; Bob ~<bob@example.org>",
            "~Name,~Email~\nAlice,~alice@example.org\nBob,bob@example.org~",
        ] {
            assert_eq!(parsed(&list.replace('~', &mark.to_string())), BOTH, "{mark:?} in {list}");
        }
    }
}

#[test]
fn signs_around_an_address_never_become_part_of_it() {
    let before =
        ["Alice|", "-", "#", "*", "+", "'", "`", "email=", "Sales/", "{", "•", "Ali\u{200f}"];
    let after =
        ["-", "_", "!", "?", "*", "。", "。Thanks", "؟", "…", "”", "»", "™", "।", "まで", "%2e"];
    let texts = before.map(|it| format!("{it}alice@example.org"));
    for text in texts.into_iter().chain(after.map(|it| format!("alice@example.org{it}"))) {
        assert_eq!(parsed(&text), [format!("invalid: {text}")]);
    }
    for text in ["alice@example.org،", "alice@пример.рф،", "Alice <alice@example.org、>"]
    {
        assert_eq!(Address::parse(text), None, "{text}");
    }
    for text in [
        "o'brien@example.org",
        "r&d@example.org",
        "_a-b.c+d_@my-team.k8s",
        "a@пример.рф",
        "a@उदाहरण्.भारत",
        "a@bu\u{308}cher.example",
    ] {
        assert!(Address::parse(text).is_some(), "{text}");
    }
}

#[test]
fn the_header_chooses_the_column() {
    for table in [
        "Name,Email,Manager\nAlice,alice@example.org,carol@example.org\nBob,bob@example.org,",
        "Manager email,E-mail address\ncarol@example.org,alice@example.org\ncarol@example.org,bob@example.org",
        "Email,\nalice@example.org,carol@example.org\nbob@example.org,",
        "Email,Notes\nalice@example.org,\"Ask\ncarol@example.org\"\nbob@example.org,\"5\"\" disk\"",
    ] {
        for delimiter in [",", ";", "\t", " | "] {
            // A space before a quotation mark makes it part of the cell.
            let table = table.replace(',', delimiter).replace(" \"", "\"");
            assert_eq!(parsed(&table), BOTH, "{table}");
        }
    }
}

#[test]
fn a_header_and_the_titles_above_it_are_no_recipients() {
    for table in [
        "Email\nalice@example.org\nbob@example.org",
        "Staff, March\n\nE-Mail:\nalice@example.org, bob@example.org",
        "\u{feff}sep=;\r\nName, Vorname;E-Mail-Adresse\r\nLee, Alice;alice@example.org\r\n;\r\nBob;bob@example.org\r\n",
        "Email list,,\r\"Name\",\"Email\",Chat\r\"Lee, Alice\",alice@example.org,@a.lee\rBob,bob@example.org",
        "Nimi\tSähköposti\nAlice\talice@example.org\t\nBob\tBob <bob@example.org>\t",
        "| Name | Email |\n|---|---|\n| Alice | alice@example.org |\n| Bob | bob@example.org |",
    ] {
        assert_eq!(parsed(table), BOTH, "{table}");
    }
}

#[test]
fn deactivated_people_and_bots_are_left_out() {
    let slack = "username,email,status,billing-active,has-2fa,has-sso,userid,fullname,displayname\n\
                 alice,alice@example.org,Primary Owner,1,0,0,U1,\"Lee, Alice\",alice\n\
                 carol,carol@example.org,Deactivated,0,0,0,U2,Carol,\n\
                 deploy,botuser-T1-B1@slack-bots.com,Bot,0,0,0,U3,Deploy,\n\
                 bob,bob@example.org,Member,0,0,0,U4,Bot,\n";
    assert_eq!(parsed(slack), BOTH);
    assert_eq!(
        skipped(slack),
        ["3 carol@example.org deactivated", "4 botuser-T1-B1@slack-bots.com bot"]
    );
    assert_eq!(refusal("Email,Status\na@example.org,Bot\n,Deleted"), Some(ListError::AllSkipped));
    for (names, active, inactive) in [
        ("Email Address [Required],Status [READ ONLY]", "Active", "Suspended"),
        ("mail,accountEnabled", "True", "False"),
        ("email,is_bot", "0", "1"),
    ] {
        let [alice, bob] = BOTH;
        let table = format!("{names}\n{alice},{active}\ncarol@example.org,{inactive}\n{bob},");
        assert_eq!(parsed(&table), BOTH, "{table}");
    }
}

#[test]
fn exports_of_google_and_microsoft_are_read() {
    let google = "First Name [Required],Email Address [Required],Status [READ ONLY],Recovery Email,Employee Type,\
                  Manager Email,2sv Enrolled [READ ONLY],Email Usage [READ ONLY],New Status [UPLOAD ONLY]\n\
                  Alice,alice@example.org,Active,a@home.example,Intern,dan@example.org,False,0.1GB,\n\
                  Carol,carol@example.org,Suspended,,,,False,0.0GB,\n\
                  Bob,bob@example.org,Active,,,,True,2GB,";
    let microsoft = "Display name,DirSyncEnabled,User principal name,StateOrProvince,Block credential,Proxy addresses\n\
                     Alice,False,alice@example.org,WA,False,SMTP:alice@example.org+smtp:al@example.org\n\
                     Carol,False,carol@example.org,,True,\n\
                     Bob,,bob@example.org,,FALSE,";
    let entra = "userPrincipalName,mail,userType,accountEnabled,state,country\n\
                 a@tenant.example,alice@example.org,Member,True,WA,US\n\
                 c@tenant.example,carol@example.org,Guest,False,,\n\
                 b@tenant.example,bob@example.org,Member,True,Bayern,DE";
    for table in [google, microsoft, entra] {
        assert_eq!(parsed(table), BOTH, "{table}");
        assert_eq!(skipped(table), ["3 carol@example.org deactivated"], "{table}");
    }
}

#[test]
fn an_unknown_status_refuses_the_list_and_the_suggested_values_work() {
    for (name, value) in [
        ("Status", "Left"),
        ("Status", "❌"),
        ("State", "Left"),
        ("Employee status", "On leave"),
        ("Active", "until May"),
        ("Block credential", "Vrai"),
    ] {
        let table = |value| format!("Email,{name}\nalice@example.org,\nbob@example.org,{value}");
        let Some(ListError::UnknownStatus { line: 3, column: 2, active, inactive }) =
            refusal(&table(value))
        else {
            panic!("{name}: {value}");
        };
        assert_eq!(parsed(&table(active)), BOTH);
        assert_eq!(parsed(&table(inactive)), ["alice@example.org"]);
    }
    let table =
        "Email,Role,Status,Active\nalice@example.org,Designer,,yes\nbob@example.org,,Left,no";
    assert_eq!(parsed(table), ["alice@example.org"]);
}

#[test]
fn a_guest_is_invited_only_as_a_guest() {
    let table = "email,status\nalice@example.org,Single-Channel Guest";
    assert_eq!(refusal(table), Some(ListError::Guest(2)));
    assert_eq!(split_list(table, true).unwrap().recipients, ["alice@example.org"]);
}

#[test]
fn a_row_without_an_address_of_its_own_is_reported() {
    let table = "Name,Email,Manager\nDan,,\n\nEve,,carol@example.org\n,,carol@example.org\nFay,fay,carol@example.org";
    let expected = ["line 2 (Dan)", "line 4 (Eve)", "line 5", "fay"];
    assert_eq!(parsed(table), expected.map(|it| format!("invalid: {it}")));
    for first in ["Bob", "Bob,", "Bob,bob.example.org"] {
        let expected = [format!("invalid: {first}"), "alice@example.org".to_owned()];
        assert_eq!(parsed(&format!("{first}\nAlice,alice@example.org")), expected);
    }
}

#[test]
fn an_ambiguous_list_is_refused_whole() {
    for (list, expected) in [
        ("b@example.org\nAlice,a@example.org,c@example.org", ListError::NoHeader(2)),
        ("carol\tc@example.org\tDeactivated", ListError::NoHeader(1)),
        ("Name\tManager email\nA\tc@example.org", ListError::UnnamedColumn(2)),
        ("Name,Contact\nA,c@example.org", ListError::UnnamedColumn(2)),
        ("Manager email\nc@example.org", ListError::UnnamedColumn(1)),
        ("Employee,Manager\na@example.org,c@example.org", ListError::SeveralColumns(1, 2)),
        (
            "Name,Contact,Manager email\nA,a@example.org,c@example.org",
            ListError::SeveralColumns(2, 3),
        ),
        ("Email,Work email\na@example.org,c@example.org", ListError::SeveralColumns(1, 2)),
        (
            "Exported by,c@example.org\r\n\r\nName,Email\r\nA,a@example.org",
            ListError::LateHeader(3),
        ),
        ("Name,Manager,Email\nLee, A,c@example.org,a@example.org", ListError::RowWidth(2)),
        ("Name,Email,Manager\na@example.org,c@example.org", ListError::RowWidth(2)),
        ("Email,Notes\na@example.org,\"new\nb@example.org,", ListError::OpenQuote(2)),
    ] {
        assert_eq!(refusal(list), Some(expected), "{list}");
    }
    let outlook = "Bot, Alice <alice@example.org>; bob@example.org; \"Lee, Cy\" <cy@example.org>;";
    assert_eq!(parsed(outlook), [BOTH[0], BOTH[1], "cy@example.org"]);
}

#[test]
fn a_header_applies_only_to_its_own_list() {
    let lists = [
        "cy@example.org",
        "Name,Email\nAlice,alice@example.org",
        "bob@example.org,dan@example.org",
    ];
    let expected = ["cy@example.org", BOTH[0], BOTH[1], "dan@example.org"];
    assert_eq!(parsed(&lists.join(LIST_SEPARATOR)), expected);
}
