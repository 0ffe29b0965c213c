//! Resolves the configuration from flags, the environment and the configuration file.
//!
//! ```toml
//! endpoints = ["https://chat1.example.org:7411", "https://chat2.example.org:7411"]
//! ca = "ca.pem"                      # relative to this file
//! [profiles.ops]
//! endpoints = ["https://10.0.0.1:7411"]
//! password_command = "pass show chat"
//! ```
//!
//! A profile inherits unset keys from the top level. A profile that is not in the file inherits everything, but has
//! its own session. The default endpoints are the five local nodes of `node dev`.

use std::{
    collections::BTreeMap,
    env,
    path::{Path, PathBuf},
};

use chat::normalize;
use serde::Deserialize;

use crate::{ClientError, Endpoint, args::Global};

const DEFAULT_PROFILE: &str = "default";
const VALID_KEYS_HINT: &str =
    "valid keys are endpoints, ca and password_command, at the top level or under [profiles.NAME]";
/// The file that `holdfast setup` and `holdfast join` write on a node's host.
const HOST_FILE: &str = "/etc/holdfast/chatctl.toml";
const PROFILE_BYTES_MAX: usize = 64;
/// The client ports of the five nodes of `node dev`.
const DEV_PORTS: [u16; 5] = [7411, 7421, 7431, 7441, 7451];

/// The resolved configuration.
#[derive(Debug)]
pub(crate) struct Config {
    pub(crate) profile: String,
    pub(crate) endpoints: Vec<Endpoint>,
    /// Whether the endpoints come from a flag or the environment, so that none may be added.
    pub(crate) is_explicit: bool,
    /// Whether no endpoint is configured and those of `node dev` are used.
    pub(crate) is_default: bool,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) password_command: Option<String>,
    /// The directory of the configuration file, if a node's `node.toml` is there too.
    pub(crate) node_dir: Option<PathBuf>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Raw {
    endpoints: Option<Vec<String>>,
    ca: Option<PathBuf>,
    password_command: Option<String>,
    #[serde(default)]
    profiles: BTreeMap<String, RawProfile>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RawProfile {
    endpoints: Option<Vec<String>>,
    ca: Option<PathBuf>,
    password_command: Option<String>,
}

impl Config {
    /// Resolves flags, environment, file and defaults.
    pub(crate) fn load(global: &Global) -> Result<Self, ClientError> {
        let given = global.config.as_deref().filter(|path| !path.is_empty());
        let file = given.map_or_else(default_file, |path| Some(path.to_owned()));
        let raw = match &file {
            Some(path) => read(path, given.is_some())?,
            None => Raw::default(),
        };
        let from_env = env::var("HOLDFAST_ENDPOINTS").ok();
        resolve(global, raw, file.as_deref(), from_env.as_deref())
    }
}

fn resolve(
    global: &Global,
    mut raw: Raw,
    file: Option<&Path>,
    from_env: Option<&str>,
) -> Result<Config, ClientError> {
    let profile = match global.profile.as_deref() {
        None | Some("") => DEFAULT_PROFILE.to_owned(),
        Some(name) => checked_profile(name)?,
    };
    let own = raw.profiles.remove(&profile).unwrap_or_default();
    let from_env: Vec<_> = from_env
        .unwrap_or_default()
        .split(|c: char| c == ',' || c.is_whitespace())
        .filter(|endpoint| !endpoint.is_empty())
        .map(str::parse)
        .collect::<Result<_, _>>()?;
    let is_explicit = !global.endpoint.is_empty() || !from_env.is_empty();
    let mut is_default = false;
    let endpoints = if !global.endpoint.is_empty() {
        global.endpoint.clone()
    } else if !from_env.is_empty() {
        from_env
    } else {
        match own.endpoints.or(raw.endpoints) {
            Some(listed) => {
                listed.iter().map(|endpoint| endpoint.parse()).collect::<Result<_, _>>()?
            }
            None => {
                is_default = true;
                dev_endpoints()?
            }
        }
    };
    let resolve_path = |path: PathBuf| match file.and_then(Path::parent) {
        Some(dir) => dir.join(path),
        None => path,
    };
    Ok(Config {
        node_dir: file
            .and_then(Path::parent)
            .filter(|dir| dir.join("node.toml").exists())
            .map(Path::to_owned),
        profile,
        endpoints,
        is_explicit,
        is_default,
        ca: global.ca.clone().or_else(|| own.ca.or(raw.ca).map(resolve_path)),
        password_command: own.password_command.or(raw.password_command),
    })
}

fn checked_profile(name: &str) -> Result<String, ClientError> {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    if name.len() <= PROFILE_BYTES_MAX && !name.starts_with('.') && name.chars().all(plain) {
        return Ok(name.to_owned());
    }
    Err(ClientError::usage_hint(
        format!("{name:?} is not a valid profile name"),
        format!("use 1 to {PROFILE_BYTES_MAX} letters, digits, . _ - and no leading dot"),
    ))
}

fn dev_endpoints() -> Result<Vec<Endpoint>, ClientError> {
    DEV_PORTS.iter().map(|port| format!("http://127.0.0.1:{port}").parse()).collect()
}

fn default_file() -> Option<PathBuf> {
    let own = xdg("XDG_CONFIG_HOME", ".config").map(|dir| dir.join("holdfast/chatctl.toml"));
    own_or_host_file(own, Path::new(HOST_FILE))
}

/// An unreadable file of the user is an error later, but an unreadable file of the host is not meant for this user.
fn own_or_host_file(own: Option<PathBuf>, host: &Path) -> Option<PathBuf> {
    own.filter(|path| path.try_exists().unwrap_or(true))
        .or_else(|| std::fs::File::open(host).is_ok().then(|| host.to_owned()))
}

/// An XDG base directory: the variable when it is an absolute path, else the default under `$HOME`.
pub(crate) fn xdg(variable: &str, under_home: &str) -> Option<PathBuf> {
    let set = env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    set.or_else(|| Some(PathBuf::from(env::var_os("HOME")?).join(under_home)))
}

fn read(path: &Path, must_exist: bool) -> Result<Raw, ClientError> {
    let text = match bounded_read::file(path) {
        Ok(bytes) => words::decode(&bytes).map_err(|wrong| {
            ClientError::usage(format!("configuration {}: {wrong}", path.display()))
        })?,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound && !must_exist => {
            return Ok(Raw::default());
        }
        Err(error) => {
            return Err(ClientError::usage(format!("configuration {}: {error}", path.display())));
        }
    };
    toml::from_str(&text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        let line = text.lines().nth(before.matches('\n').count());
        ClientError::usage_hint(
            format!("configuration {}: {}", path.display(), error.to_string().trim_end()),
            line.and_then(normalize::typographic_character)
                .unwrap_or_else(|| VALID_KEYS_HINT.to_owned()),
        )
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::args::Cli;

    const FILE: &str = r#"
        endpoints = ["https://a:1", "https://b:1"]
        ca = "ca.pem"
        [profiles.ops]
        endpoints = ["https://c:1"]
        password_command = "pass show chat"
    "#;

    fn config(flags: &[&str], text: &str, from_env: Option<&str>) -> Result<Config, ClientError> {
        let words = ["chatctl", "whoami"].iter().chain(flags);
        let global = Cli::try_parse_from(words).unwrap().global;
        let raw = toml::from_str(text).unwrap();
        resolve(&global, raw, Some(Path::new("/etc/holdfast/chatctl.toml")), from_env)
    }

    fn endpoints(config: &Config) -> Vec<String> {
        config.endpoints.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn precedence_is_flag_environment_file_default() {
        let all = config(&["--endpoint", "https://f:1"], FILE, Some("https://e:1")).unwrap();
        assert_eq!((endpoints(&all), all.is_explicit), (vec!["https://f:1".to_owned()], true));
        let environment = config(&[], FILE, Some("https://e:1,https://e:2")).unwrap();
        assert_eq!(endpoints(&environment), ["https://e:1", "https://e:2"]);
        let file = config(&[], FILE, None).unwrap();
        assert_eq!(endpoints(&file), ["https://a:1", "https://b:1"]);
        assert!(!file.is_explicit);
        let default = config(&[], "", None).unwrap();
        assert_eq!(default.endpoints.len(), DEV_PORTS.len());
        assert_eq!(endpoints(&default)[0], "http://127.0.0.1:7411");
        assert!(
            default.is_default && !file.is_default && !environment.is_default && !all.is_default
        );
    }

    #[test]
    fn the_hosts_file_applies_unless_the_user_has_one() {
        let dir = tempfile::tempdir().unwrap();
        let [own, host] = ["own", "host"].map(|name| dir.path().join(name));
        assert_eq!(own_or_host_file(Some(own.clone()), &host), None);
        for path in [&host, &own] {
            std::fs::write(path, "").unwrap();
            assert_eq!(own_or_host_file(Some(own.clone()), &host).as_ref(), Some(path));
        }
    }

    #[test]
    fn a_profile_inherits_what_it_does_not_set() {
        let ops = config(&["--profile", "ops"], FILE, None).unwrap();
        assert_eq!(endpoints(&ops), ["https://c:1"]);
        assert_eq!(ops.ca.unwrap(), Path::new("/etc/holdfast/ca.pem"));
        assert_eq!(ops.password_command.unwrap(), "pass show chat");
        let unnamed = config(&["--profile", "alice"], FILE, None).unwrap();
        assert_eq!(unnamed.profile, "alice");
        assert_eq!(endpoints(&unnamed), ["https://a:1", "https://b:1"]);
    }

    #[test]
    fn a_profile_name_cannot_leave_its_directory() {
        for wrong in ["../x", ".x", "a/b", "ä"] {
            let refused = config(&["--profile", wrong], "", None).unwrap_err();
            assert_eq!(refused.exit_code(), 2, "{wrong}");
        }
        let longest = "x".repeat(PROFILE_BYTES_MAX);
        config(&["--profile", &longest], "", None).unwrap();
        config(&["--profile", &(longest + "x")], "", None).unwrap_err();
    }

    #[test]
    fn an_unknown_key_is_rejected_with_file_and_line() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("chatctl.toml");
        std::fs::write(&path, "endpoints = []\nendpoint = 1\n").unwrap();
        let error = read(&path, true).unwrap_err();
        let text = error.to_string();
        assert!(text.contains("chatctl.toml") && text.contains("line 2"), "{text}");
        assert!(text.contains("endpoint"), "{text}");
        assert_eq!(error.exit_code(), 2);
    }

    #[test]
    fn editor_quirks_are_accepted_or_diagnosed() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("chatctl.toml");
        let read = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            read(&path, true)
        };
        let windows = "\u{feff}endpoints = [\r\n  \"https://a:1 \",\r\n]\r\n";
        let listed = read(windows.as_bytes()).unwrap().endpoints.unwrap();
        assert_eq!(listed[0].parse::<Endpoint>().unwrap().to_string(), "https://a:1");
        let quotes = "\nca = \u{201c}ca.pem\u{201d}\n";
        let error = read(quotes.as_bytes()).unwrap_err();
        assert!(error.to_string().contains("line 2"), "{error}");
        assert!(error.hint().unwrap().contains("character 6 is \u{201c}"), "{error:?}");
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(read(&utf16).unwrap().endpoints.unwrap(), listed);
        assert!(read(b"# \xe4").unwrap_err().to_string().contains("not UTF-8"));
    }

    #[test]
    fn plain_http_is_allowed_only_for_loopback() {
        for fine in ["http://127.0.0.1:1", "http://[::1]:1", "http://localhost:1", "https://x"] {
            assert!(fine.parse::<Endpoint>().is_ok(), "{fine}");
        }
        for wrong in ["http://10.0.0.1:1", "http://x:1", "ftp://x", "x:1", "https://x/path"] {
            assert!(wrong.parse::<Endpoint>().is_err(), "{wrong}");
        }
    }
}
