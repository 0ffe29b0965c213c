//! Real directories for `example.org`: OpenLDAP's `slapd`, and a Samba domain controller in a network namespace.
//!
//! Both have the service account and the group of `docs/operations/ldap.md`, with the members `ann` and `bob`. `eve` is
//! no member.

#![expect(clippy::missing_panics_doc, reason = "a failed step is a failed test")]

use std::{
    fs::{self, File},
    io::{BufRead as _, BufReader, Write as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use tempfile::TempDir;

use crate::{
    cluster::{Cluster, eventually, free_ports},
    kill_on_exit,
    prerequisites::{program, require},
};

/// The page whose recipes are tested.
pub const MANUAL: &str = include_str!("../../docs/operations/ldap.md");
/// Every person's password.
pub const PERSON_PASSWORD: &str = "Directory-pass-7";
/// The password of `bind_dn`.
pub const SERVICE_PASSWORD: &str = "Service-pass-8";
const ADMIN_PASSWORD: &str = "Admin-pass-1";
const SAMBA_PACKAGES: &str =
    "samba samba-ad-provision samba-dsdb-modules samba-vfs-modules winbind";

/// A running server.
#[derive(Debug)]
pub struct Directory {
    process: Child,
    dir: TempDir,
    /// The heading of its recipe.
    heading: &'static str,
    admin: &'static str,
    /// The file for `ldap.ca`.
    certificate: PathBuf,
    /// Its `ldap://` URL.
    pub ldap: String,
    /// Its `ldaps://` URL.
    pub ldaps: String,
}

impl Directory {
    /// Starts `slapd`. Like Active Directory, it accepts an empty password as an anonymous bind.
    pub async fn openldap() -> Self {
        Self::openldap_with(write_certificates).await
    }

    /// Starts `slapd` after `write` has put `ca.pem`, `server.pem` and `server.key` into its directory.
    pub async fn openldap_with(write: fn(&Path)) -> Self {
        let dir = TempDir::new().unwrap();
        write(dir.path());
        fs::write(dir.path().join("slapd.conf"), slapd_config(dir.path())).unwrap();
        let ports = free_ports(2);
        let (ldap, ldaps) = (
            format!("ldap://127.0.0.1:{}", ports[0] + 1),
            format!("ldaps://127.0.0.1:{}", ports[1] + 1),
        );
        let mut command = command(dir.path());
        command.arg(require(program("slapd", "slapd"))).args(["-d", "0", "-f", "slapd.conf", "-h"]);
        command.arg(format!("{ldap} {ldaps}"));
        let process = kill_on_exit::start(command).unwrap();
        let (admin, certificate) = ("cn=admin,dc=example,dc=org", dir.path().join("ca.pem"));
        let server = Self { process, dir, heading: "OpenLDAP", admin, certificate, ldap, ldaps };
        eventually("slapd accepts its admin", async || server.try_modify("").is_ok()).await;
        server.modify(&format!(
            "dn: dc=example,dc=org\nobjectClass: dcObject\nobjectClass: organization\no: Example\n\n\
             dn: cn=holdfast,dc=example,dc=org\nobjectClass: person\nsn: -\nuserPassword: {SERVICE_PASSWORD}\n\n\
             {}{}{}dn: cn=chat,dc=example,dc=org\nobjectClass: groupOfNames\n\
             member: uid=ann,dc=example,dc=org\nmember: uid=bob,dc=example,dc=org\n",
            openldap_person("ann"),
            openldap_person("bob"),
            openldap_person("eve"),
        ));
        server
    }

    /// Starts Samba with its default certificate. `bob` is a member through a nested group. The provisioned domain is
    /// cached under `cache`.
    #[must_use]
    pub fn samba(cache: &str) -> Self {
        require(program("samba", SAMBA_PACKAGES));
        let dir = TempDir::new().unwrap();
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/external/ldap/samba.py");
        let mut command = command(dir.path());
        command.args(["unshare", "--pid", "--fork", "--kill-child", "python3", script]);
        command.args([dir.path(), &Path::new(cache).join("samba")]).arg(ADMIN_PASSWORD);
        command.stdout(Stdio::piped());
        let mut process = kill_on_exit::start(command).unwrap();
        let mut ports = String::new();
        BufReader::new(process.stdout.take().unwrap()).read_line(&mut ports).unwrap();
        let Some((plain, tls)) = ports.trim().split_once(' ') else {
            panic!("{}", fs::read_to_string(dir.path().join("stderr")).unwrap());
        };
        let server = Self {
            process,
            heading: "Active Directory",
            admin: "Administrator@example.org",
            certificate: dir.path().join("private/tls/cert.pem"),
            dir,
            ldap: format!("ldap://127.0.0.1:{plain}"),
            ldaps: format!("ldaps://127.0.0.1:{tls}"),
        };
        let users = "cn=Users,dc=example,dc=org";
        let people = ["ann", "bob", "eve"].map(|name| samba_person(name, PERSON_PASSWORD)).concat();
        server.modify(&format!(
            "{}{people}dn: cn=sales,{users}\nobjectClass: group\nmember: cn=bob,{users}\n\n\
             dn: cn=chat,{users}\nobjectClass: group\nmember: cn=ann,{users}\nmember: cn=sales,{users}\n",
            samba_person("holdfast", SERVICE_PASSWORD),
        ));
        server
    }

    /// Gives each node the manual's section and its files. Only the URLs are replaced, and `lines` are added.
    pub fn configure(&self, cluster: &Cluster, urls: &[&str], lines: &str) {
        let recipe = MANUAL.split_once(&format!("### {}\n", self.heading)).unwrap().1;
        let recipe = recipe.split_once("```toml\n").unwrap().1.split_once("```").unwrap().0;
        let printed = recipe.lines().find(|line| line.starts_with("urls = ")).unwrap();
        cluster.configure(&(recipe.replace(printed, &format!("urls = {urls:?}")) + lines));
        for dir in cluster.ids().into_iter().map(|id| cluster.node_dir(id)) {
            fs::write(dir.join("ldap.secret"), format!("{SERVICE_PASSWORD}\n")).unwrap();
            fs::copy(&self.certificate, dir.join("ldap-ca.pem")).unwrap();
        }
    }

    /// The arguments with which `ldapmodify` acts as the administrator. It needs `LDAPTLS_REQCERT=never`.
    #[must_use]
    pub fn admin_arguments(&self) -> [&str; 8] {
        ["-a", "-x", "-H", &self.ldaps, "-D", self.admin, "-w", ADMIN_PASSWORD]
    }

    /// Applies LDIF as the administrator. A record without a `changetype` is added.
    pub fn modify(&self, ldif: &str) {
        let log = || fs::read_to_string(self.dir.path().join("stderr")).unwrap();
        self.try_modify(ldif).unwrap_or_else(|error| panic!("{error}\n{}", log()));
    }

    /// Sends a signal such as `STOP` to `slapd`.
    pub fn signal(&self, name: &str) {
        let kill = format!("kill -{name} {}", self.process.id());
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    }

    fn try_modify(&self, ldif: &str) -> Result<(), String> {
        let mut command = Command::new(require(program("ldapmodify", "ldap-utils")));
        command.args(self.admin_arguments()).env("LDAPTLS_REQCERT", "never");
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(ldif.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        let error = || String::from_utf8_lossy(&output.stderr).into_owned();
        output.status.success().ok_or_else(error)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

/// The LDIF that adds a person to `slapd`.
#[must_use]
pub fn openldap_person(name: &str) -> String {
    format!(
        "dn: uid={name},dc=example,dc=org\nobjectClass: inetOrgPerson\ncn: {name} Example\nsn: Example\n\
         userPassword: {PERSON_PASSWORD}\n\n"
    )
}

/// The LDIF that adds an enabled person to Samba.
#[must_use]
pub fn samba_person(name: &str, password: &str) -> String {
    let quoted: Vec<u8> =
        format!("\"{password}\"").encode_utf16().flat_map(u16::to_le_bytes).collect();
    format!(
        "dn: cn={name},cn=Users,dc=example,dc=org\nobjectClass: user\nsAMAccountName: {name}\n\
         displayName: {name} Example\nuserAccountControl: 512\nunicodePwd:: {}\n\n",
        STANDARD.encode(quoted)
    )
}

fn command(dir: &Path) -> Command {
    let mut command = Command::new(require(program("setpriv", "util-linux")));
    command.args(["--pdeathsig", "KILL"]).current_dir(dir).stdin(Stdio::null());
    command.stderr(File::create(dir.join("stderr")).unwrap());
    command
}

/// `nsAccountLock` stands in for the attribute of 389 Directory Server.
fn slapd_config(dir: &Path) -> String {
    let dir = dir.display();
    let schemas = ["core", "cosine", "inetorgperson"]
        .map(|it| format!("include /etc/ldap/schema/{it}.schema\n"));
    format!(
        "{}attributetype ( 2.16.840.1.113730.3.1.610 NAME 'nsAccountLock' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 )\n\
         modulepath /usr/lib/ldap\nmoduleload back_mdb\nmoduleload memberof\nmoduleload ppolicy\n\
         TLSCertificateFile {dir}/server.pem\nTLSCertificateKeyFile {dir}/server.key\nallow bind_anon_dn\n\
         database mdb\ndirectory {dir}\ndbnosync\nsuffix dc=example,dc=org\n\
         rootdn cn=admin,dc=example,dc=org\nrootpw {ADMIN_PASSWORD}\n\
         access to attrs=userPassword by * auth\naccess to * by users read\noverlay memberof\noverlay ppolicy\n",
        schemas.concat()
    )
}

fn write_certificates(dir: &Path) {
    let mut authority = rcgen::CertificateParams::default();
    authority.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    authority.distinguished_name.push(rcgen::DnType::CommonName, "Example CA");
    let [authority_key, key] = [(); 2].map(|()| rcgen::KeyPair::generate().unwrap());
    fs::write(dir.join("ca.pem"), authority.self_signed(&authority_key).unwrap().pem()).unwrap();
    let server = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    let server = server.signed_by(&key, &rcgen::Issuer::new(authority, authority_key)).unwrap();
    fs::write(dir.join("server.pem"), server.pem()).unwrap();
    fs::write(dir.join("server.key"), key.serialize_pem()).unwrap();
}
