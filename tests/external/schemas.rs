//! A standard validator agrees with the node on request bodies whose rules are not simple limits.

use std::process::Command;

use tests::{
    operator_cli::stdout_of,
    prerequisites::{python_module, require},
};

const SCRIPT: &str = r##"
import json, jsonschema
document = json.load(open("../bin/node/http/src/openapi/document.json"))
for name, good, bad in [
    ("OpenGroup", {"users": ["ann", "ben"]}, {"users": ["ann", "ann"]}),
    ("SetWebhook", {"url": "https://a.test", "on": "word:x"}, {"url": "https://a.test", "on": ""}),
    ("SetWebhook", {"url": "https://a.test", "on": "all"}, {"url": "https://a.test", "on": "word:"}),
    ("SetCluster", {"min_copies": 1, "auto_shrink": None}, {"min_copies": None}),
    ("SetCluster", {"auto_shrink": False}, {}),
    ("SetCluster", {"dead_after_ms": 200}, {"dead_after_ms": 199}),
    ("SetWebhook", {"url": "https://a.test", "on": "all"}, {"url": "", "on": "all"}),
    *[("SetWebhook", {"url": "https://a.test", "on": "word:" + valid}, {"url": "https://a.test", "on": "word:" + invalid})
      for valid, invalid in [("x" * 64, "x" * 65), ("\u044f" * 32, "\u044f" * 33), ("\u969c", "\x01")]],
]:
    validator = jsonschema.Draft202012Validator({**document, "$ref": "#/components/schemas/" + name})
    assert validator.is_valid(good) and not validator.is_valid(bad), bad
"##;

#[test]
fn the_schemas_refuse_repeated_users_empty_triggers_and_empty_settings() {
    require(python_module("jsonschema"));
    stdout_of(Command::new("python3").args(["-c", SCRIPT]));
}
