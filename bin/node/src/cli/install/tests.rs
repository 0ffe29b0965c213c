//! Tests for where `node install` puts files and what it rejects.

use std::assert_matches;

use engine::genesis::Genesis;

use super::*;
use crate::cli::{args::InitArgs, init};

fn create_node(dir: &Path) -> InstallArgs {
    let args = InitArgs::for_test(&dir.join("team"), "--nodes a.example.org").unwrap();
    init::command(&args).unwrap();
    InstallArgs {
        dir: None,
        node_dir: dir.join("team/node-1"),
        etc: dir.join("etc"),
        state: dir.join("state"),
    }
}

#[test]
fn a_node_is_installed_completely_and_only_once() {
    let dir = tempfile::tempdir().unwrap();
    let args = create_node(dir.path());
    let written = fs::read_to_string(args.node_dir.join("node.toml")).unwrap();
    let output = command(&args).unwrap();
    assert!(output.contains("systemctl enable --now holdfast"), "{output}");

    let config = Config::load(&args.etc.join("node.toml")).unwrap();
    assert_eq!(config.node.data_dir, args.state.join("data"));
    assert_eq!(config.tls.key, args.etc.join("node.key"));
    assert!(args.etc.join("seal.key").is_file());
    Genesis::load(&config.node.data_dir).unwrap().unwrap();
    let now = fs::read_to_string(&config.file).unwrap();
    let destination = format!("\"{}\"", config.node.data_dir.display());
    assert_eq!(now, written.replace("\"data\"", &destination), "only data_dir changes");
    assert!(
        !args.node_dir.join("data").exists(),
        "no copy of the data is left that could be started"
    );

    let again = command(&create_node(&dir.path().join("other"))).map(drop);
    again.unwrap();
    let other = InstallArgs { node_dir: dir.path().join("other/team/node-1"), ..args };
    fs::create_dir(other.node_dir.join("data")).unwrap();
    let rejected = command(&other).unwrap_err().to_string();
    assert!(rejected.contains("this host already has a node; nothing was changed"), "{rejected}");
}

#[test]
fn an_invalid_installation_is_rejected_before_anything_moves() {
    let dir = tempfile::tempdir().unwrap();
    let args = create_node(dir.path());
    let file = args.node_dir.join("node.toml");
    let written = fs::read_to_string(&file).unwrap();
    fs::rename(args.node_dir.join("ca.pem"), dir.path().join("team/ca.pem")).unwrap();
    fs::write(&file, written.replace("\"ca.pem\"", "\"../ca.pem\"")).unwrap();
    let rejected = command(&args).unwrap_err().to_string();
    assert!(rejected.contains("use an absolute path"), "{rejected}");

    let whole = dir.path().join("team/ca.pem").display().to_string();
    fs::write(&file, written.replace("ca.pem", &whole)).unwrap();
    let lock = File::create(args.node_dir.join("data").join(LOG_LOCK)).unwrap();
    lock.lock().unwrap();
    let rejected = command(&args).unwrap_err();
    assert_matches!(rejected, NodeError::InUse { .. });
    assert!(!args.etc.exists() && !args.state.exists(), "nothing was changed");
    drop(lock);
    command(&args).unwrap();
}

#[test]
fn ca_files_are_installed_and_only_the_standard_backup_directory_is_created() {
    let dir = tempfile::tempdir().unwrap();
    let args = create_node(dir.path());
    let file = args.node_dir.join("node.toml");
    let written = fs::read_to_string(&file).unwrap();
    for name in ["a.pem", "o.pem", "sso.secret"] {
        fs::write(args.node_dir.join(name), name).unwrap();
    }
    let sso =
        "[sso]\nissuer = 'https://id.test'\nclient_id = 'c'\nclient_secret_file = 'sso.secret'";
    let keys = format!(
        "{written}{sso}\n[acme]\nca_file = 'a.pem'\n[outbound]\nca_file = 'o.pem'\n[backup]\n"
    );
    fs::write(&file, format!("{keys}dir = 'backups'\n")).unwrap();
    let rejected = command(&args).unwrap_err().to_string();
    assert!(rejected.starts_with("backup.dir in ") && !args.etc.exists(), "{rejected}");

    let backups = dir.path().join("var/backups");
    fs::write(&file, format!("{keys}dir = '{}'\n", backups.display())).unwrap();
    install(&args, &backups).unwrap();
    let config = Config::load(&args.etc.join("node.toml")).unwrap();
    assert_eq!(fs::read(config.acme.ca_file.unwrap()).unwrap(), b"a.pem");
    assert_eq!(fs::read(config.outbound.ca_file.unwrap()).unwrap(), b"o.pem");
    assert_eq!(fs::read(config.sso.unwrap().client_secret_file).unwrap(), b"sso.secret");
    assert!(backups.is_dir());

    let (other, mount) = (create_node(&dir.path().join("other")), dir.path().join("nas"));
    let text = format!("{written}[backup]\ndir = '{}/holdfast'\n", mount.display());
    fs::write(other.node_dir.join("node.toml"), text).unwrap();
    install(&other, &backups).unwrap();
    assert!(!mount.exists());
}

#[test]
fn data_is_copied_recursively() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("data/deep")).unwrap();
    fs::write(dir.path().join("data/deep/one"), "1").unwrap();
    copy_dir(&dir.path().join("data"), &dir.path().join("there")).unwrap();
    assert_eq!(fs::read(dir.path().join("there/deep/one")).unwrap(), b"1");
}

#[test]
fn the_files_of_the_email_section_are_installed() {
    let dir = tempfile::tempdir().unwrap();
    let args = create_node(dir.path());
    let file = args.node_dir.join("node.toml");
    let email =
        "[email]\nhost = 'relay.example.org'\nfrom = 'chat@example.org'\nca = 'relay.pem'\n";
    fs::write(&file, fs::read_to_string(&file).unwrap() + email).unwrap();
    fs::copy(args.node_dir.join("ca.pem"), args.node_dir.join("relay.pem")).unwrap();
    command(&args).unwrap();
    Config::load(&args.etc.join("node.toml")).unwrap();
}
