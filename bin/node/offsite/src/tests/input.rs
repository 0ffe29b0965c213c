//! Keys, credentials and URLs, as people type, paste and save them.

use crate::{
    Credentials, Location, RecoveryKey, credentials::VALUE_BYTES_MAX, location::URL_BYTES_MAX,
};

/// The text as Unix, Notepad and PowerShell save it.
fn as_saved(text: &str) -> Vec<Vec<u8>> {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16 = |bytes: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(bytes).collect();
    let plain =
        [text, text.trim_end(), &text.replace('\n', "\r"), &text.replace('\n', " \n"), &windows];
    plain
        .into_iter()
        .map(Vec::from)
        .chain([utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)])
        .collect()
}

#[test]
fn credentials_are_read_in_every_usual_form() {
    let expected = Credentials::new("AKIA1", " se/cr+et==\r\n").unwrap();
    for text in [
        "[default]\naws_access_key_id = AKIA1\naws_secret_access_key = se/cr+et==\n",
        "# Backups\n[other]\naws_access_key_id=x\n\n[default]\naws_secret_access_key=se/cr+et==\naws_access_key_id=AKIA1\n",
        "[backups]\naws_access_key_id = AKIA1\naws_secret_access_key = se/cr+et==\n---\n",
        "Bucket\n======\n[default]\nrole_arn = arn:aws:iam::1:role/r\n[b]\nendpoint_url = https://s3\n\
         aws_access_key_id = AKIA1\naws_secret_access_key = se/cr+et== ; new\n\nthanks\n",
        "[default]\naws_access_key_id=AKIA1\naws_secret_access_key=se/cr+et==\n[t]\naws_session_token=x\n",
        "TZ=UTC\nAWS_ACCESS_KEY_ID=AKIA1 # note\nAWS_SECRET_ACCESS_KEY='se/cr+et==' # note\nAWS_SESSION_TOKEN=\n",
        "[remote]\ntype = s3\naccess_key_id = AKIA1\nsecret_access_key = se/cr+et==\n",
        "AWSAccessKeyId=AKIA1\nAWSSecretKey=se/cr+et==\n",
        "URL: https://s3/b\nAccess key ID: AKIA1\nSecret access key: se/cr+et==\n",
        "Access key ID,Secret access key\nAKIA1,se/cr+et==\n",
        "Backups;;\nUser name;Secret Access Key;Access Key Id\n\"a;b\";\"se/cr+et==\"; AKIA1\n;;\n",
        "Access key ID\tSecret access key\nAKIA1\tse/cr+et==\n",
        "export AWS_ACCESS_KEY_ID='AKIA1'\nexport AWS_SECRET_ACCESS_KEY=\"se/cr+et==\"\n",
        "$Env:AWS_ACCESS_KEY_ID=\"AKIA1\"\nset AWS_SECRET_ACCESS_KEY=se/cr+et==\n",
    ] {
        for bytes in as_saved(text) {
            assert_eq!(Credentials::parse(&bytes), Ok((expected.clone(), None)), "{text}");
        }
    }
    let with_region =
        Credentials::parse(b"AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\nAWS_REGION=eu-1");
    assert_eq!(with_region.unwrap().1.unwrap(), "eu-1");
    let with_signs = Credentials::parse(b"# Schl\xfcssel\naccess_key = a\nsecret_key = b#c;d:e");
    assert_eq!(with_signs.unwrap().0, Credentials::new("a", "b#c;d:e").unwrap());
}

#[test]
fn unclear_credentials_are_refused_without_quoting_them() {
    let pair = "aws_access_key_id = hunter2\naws_secret_access_key = hunter2";
    for (text, problem) in [
        (String::new(), "it needs the lines"),
        ("Access key ID,Secret access key\nhunter2,hunter2\na,b".to_owned(), "several access keys"),
        ("Access key ID,Secret access key,Session token\na,b,hunter2".to_owned(), "expires"),
        ("Access key ID,Secret access key\nhunter2,".to_owned(), "it needs the lines"),
        (format!("[a]\n{pair}\n[b]\n{pair}"), "several profiles"),
        (format!("{pair}\nhunter2=="), "line 3 may be the rest of line 2"),
        (format!("{pair}\n[hunter2"), "line 3"),
        (format!("{pair}\naws_session_token = hunter2"), "expires"),
        (format!("{pair} hunter2"), "without spaces"),
        (format!("{pair}\0"), "not a text file"),
    ] {
        let error = Credentials::parse(text.as_bytes()).unwrap_err();
        assert!(error.contains(problem) && !error.contains("hunter2"), "{error}");
    }
    let of_length = |bytes| Credentials::new("a", &"x".repeat(bytes)).is_ok();
    assert_eq!([0, VALUE_BYTES_MAX, VALUE_BYTES_MAX + 1].map(of_length), [false, true, false]);
}

#[test]
fn a_recovery_key_survives_pasting_but_no_typo() {
    let key = RecoveryKey::generate();
    let (text, other) = (key.expose(), RecoveryKey::generate().expose());
    let (start, end) = text.split_at(40);
    for pasted in [
        format!("# created: today\n{text}\n"),
        format!(" {start}\n{}\n", end.to_lowercase()),
        format!("Recovery key: {text}."),
        format!("https://s3.example.org/b/p\n{text}\nAKIA1\n"),
        format!(
            "This is your recovery key:\n\n  {text}\n\nIt is the only key to these backups\n{text}\n"
        ),
        format!("> {}\n> {end}\n", start.replace('-', "\u{2011}")),
        format!("# {text}\n"),
        format!("# {other}\n{text}\n"),
    ] {
        for bytes in as_saved(&pasted) {
            assert_eq!(RecoveryKey::parse(&bytes).unwrap().series_key(), key.series_key());
        }
    }
    let typo = format!(
        "{start}{}",
        end.replacen(|_| true, if end.starts_with('Q') { "P" } else { "Q" }, 1)
    );
    for (text, problem) in [
        (typo, "mistyped"),
        (start.to_owned(), "incomplete"),
        (format!("{text}\n{other}"), "several"),
        ("age1q".to_owned(), "begins with"),
    ] {
        assert!(RecoveryKey::parse(text.as_bytes()).unwrap_err().contains(problem));
    }
    assert!(!format!("{key:?}").contains(end));
}

/// These values are part of the format. They were computed with `age-keygen -y`, `sha256sum` and `openssl dgst`.
#[test]
fn the_derived_keys_never_change() {
    let key = RecoveryKey::parse(
        b"AGE-SECRET-KEY-1WP9CGRPUASW9E3KLEGG7M8T9S2MRU8E92QTFZS98AE8Z9F9830KQZLF46Y",
    )
    .unwrap()
    .series_key();
    assert_eq!(key.series(), "fc45be66ba6bf267");
    let file = String::from_utf8(crate::Index::sign(b"{}", &key)).unwrap();
    assert_eq!(
        file,
        "{\"hmac\":\"8bdd0a044838bd007ffb8b4a23a233e70a5980bce525d7945a5eaebbf1ff8a72\",\"index\":{}}\n"
    );
}

#[test]
fn a_url_has_one_spelling() {
    let parts =
        |text: &str| text.parse::<Location>().map(|it| (it.to_string(), it.bucket, it.prefix));
    for text in [
        "https://s3.example.org/b/our chat/ü",
        "HTTPS://S3.example.org:443/b/our%20chat/%C3%BC//\n",
    ] {
        let url = "https://s3.example.org/b/our%20chat/%C3%BC";
        assert_eq!(parts(text), Ok((url.to_owned(), "b".to_owned(), "our chat/ü/".to_owned())));
    }
    assert_eq!(parts("http://[::1]:9000/b").unwrap().2, "");
    for text in [
        "s3://b/p",
        "s3.example.org/b",
        "https://s3/",
        "https://a:hunter2@s3/b",
        "https://s3/b?x",
        "https://s3/b//p",
        "https://s3/b/%0a",
    ] {
        assert!(!parts(text).unwrap_err().contains("hunter2"));
    }
    let of_length =
        |bytes: usize| parts(&format!("https://s3/b/{}", "p".repeat(bytes - 13))).is_ok();
    assert_eq!([URL_BYTES_MAX, URL_BYTES_MAX + 1].map(of_length), [true, false]);
}

#[test]
fn credentials_are_read_from_the_json_of_aws_and_minio() {
    let aws = "{\n  \"AccessKey\": {\n    \"AccessKeyId\": \"id\",\n    \"SecretAccessKey\": \"secret\"\n  }\n}\n";
    let minio =
        r#"{"url":"https://s3.example.org","accessKey":"id","secretKey":"secret","api":"s3v4"}"#;
    for text in [aws, minio] {
        let (key, _) = Credentials::parse(text.as_bytes()).unwrap();
        assert_eq!((key.id.as_str(), key.secret.as_str()), ("id", "secret"));
    }
    let error = Credentials::parse(aws.replace('}', "").as_bytes()).unwrap_err();
    assert!(error.starts_with("it is not valid JSON") && !error.contains("secret"), "{error}");
}
