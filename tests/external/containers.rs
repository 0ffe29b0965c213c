//! The image runs under runc, as a single node and as the generated Compose file says, and the manifests are valid.

mod runtime;

use std::{fs, path::Path, process::Command};

use serde_json::Value;
use tests::{
    cluster::eventually,
    prerequisites::{program, python_program, require},
};

use self::runtime::{Container, Host, Service, output, succeed};
use crate::PROGRAMS;

/// The image's size without the two programs, whose test builds are much larger than their releases.
const BASE_BYTES_MAX: u64 = 5_000_000;
/// Debian's interpreter, for which `docker-compose` brings a YAML parser.
const PYTHON: &str = "/usr/bin/python3";

/// Runs `node init` or `node restore`, and returns its output.
fn create(dir: &Path, arguments: &str) -> String {
    succeed(Command::new(PROGRAMS.node).args(arguments.split(' ')).arg("--dir").arg(dir))
}

/// The documents of a YAML file.
fn yaml(file: &Path) -> Vec<Value> {
    let script =
        "import json, sys, yaml; print(json.dumps(list(yaml.safe_load_all(open(sys.argv[1])))))";
    serde_json::from_str(&succeed(Command::new(PYTHON).args(["-c", script]).arg(file))).unwrap()
}

fn strings(array: &Value) -> Vec<String> {
    serde_json::from_value(array.clone()).unwrap()
}

/// The services of a Compose file, as `docker-compose config` validates and resolves them.
fn compose_services(dir: &Path) -> Vec<Service> {
    let resolved = dir.join("resolved.yaml");
    let config = succeed(Command::new("docker-compose").arg("config").current_dir(dir));
    fs::write(&resolved, config).unwrap();
    let service = |(name, service): (&String, &Value)| {
        assert_eq!(service["read_only"], true);
        Service {
            name: name.clone(),
            command: Some(strings(&service["command"])),
            user: service["user"].as_str().map(str::to_owned),
            volumes: strings(&service["volumes"]),
        }
    };
    yaml(&resolved)[0]["services"].as_object().unwrap().iter().map(service).collect()
}

async fn until_healthy(container: &Container<'_>) {
    eventually("the container is healthy", async || container.health().0 == Some(0)).await;
}

async fn link(container: &Container<'_>, start: &str) -> String {
    let find =
        || Some(container.log().lines().find_map(|line| line.strip_prefix(start))?.to_owned());
    eventually("the link is printed", async || find().is_some()).await;
    find().unwrap()
}

/// The commands for off-site backups work without root and without `--dir`.
fn assert_finds_its_node(container: &Container<'_>) {
    let (code, text) = container.holdfast(&["offsite", "off"]);
    assert_eq!((code, text.trim()), (Some(0), "Off-site backups are off."));
}

#[tokio::test]
async fn the_image_runs_a_single_node_and_a_compose_cluster() {
    require(Host::prerequisites());
    let host = Host::with_image();
    assert!(host.base_bytes() < BASE_BYTES_MAX, "{} bytes", host.base_bytes());
    let backup = single_node(&host).await;
    compose_cluster(&host, &backup).await;
}

/// Returns a backup of the node's team.
async fn single_node(host: &Host) -> String {
    const SETUP: &str = "Set up the team in a browser: https://localhost:7411/#setup=";
    let volumes = vec!["single:/var/lib/holdfast".to_owned()];
    let mut service = Service { name: "single".to_owned(), command: None, user: None, volumes };
    host.connect(std::slice::from_ref(&service));
    let node = host.run(&service);
    let token = link(&node, SETUP).await;
    assert_eq!(node.stop(), Some(0));

    let node = host.run(&service);
    assert_eq!(link(&node, SETUP).await, token, "the link is repeated until it is used");
    until_healthy(&node).await;
    node.chatctl(&["register", "alice", "--invite", &token]);
    node.chatctl(&["channel", "create", "general"]);
    assert_finds_its_node(&node);
    node.chatctl(&["send", "#general", "from a single node"]);
    let confirmation =
        node.chatctl_in_zone("Asia/Kolkata", &["remind", "later", "--at", "tomorrow 9:00"]);
    assert!(confirmation.contains("09:00:00 +05:30"), "the image has zone data: {confirmation}");
    assert_eq!(node.stop(), Some(0));

    let proxied = "container --public https://chat.example.org --proxy 192.0.2.1";
    service.command = Some(proxied.split(' ').map(str::to_owned).collect());
    let node = host.run(&service);
    assert_eq!(link(&node, "Holdfast is ready: ").await, "https://chat.example.org");
    until_healthy(&node).await;
    // A session belongs to its endpoint, which is now plain HTTP.
    node.chatctl(&["login", "alice"]);
    assert!(node.chatctl(&["read", "#general"]).contains("from a single node"));
    node.chatctl(&["backup", "/var/lib/holdfast/team.backup"]);
    host.volume("single").join("team.backup").display().to_string()
}

async fn compose_cluster(host: &Host, backup: &str) {
    let team = host.dir().join("team");
    create(&team, &format!("restore {backup} --for compose"));
    let services = compose_services(&team);
    host.connect(&services);
    let (seed, copy) = (team.join("node-1/data"), team.join("seed-1"));
    succeed(Command::new("cp").arg("--archive").args([&seed, &copy]));
    let first = host.run(&services[0]);
    eventually("a node that is alone reports why it is not ready", async || {
        let (code, text) = first.health();
        code == Some(3) && text.contains("node 1 is not ready: ") && !text.contains("no response")
    })
    .await;
    let others = [host.run(&services[1]), host.run(&services[2])];
    for node in others.iter().chain([&first]) {
        until_healthy(node).await;
        node.chatctl(&["login", "alice"]);
    }
    assert_finds_its_node(&first);
    first.chatctl(&["send", "#general", "before the kill"]);
    drop(first);
    others[0].chatctl(&["send", "#general", "after the kill"]);

    // A copy of the seed must not let an empty volume take the old one's place.
    fs::remove_dir(&seed).expect("the node has deleted its seed");
    fs::rename(&copy, &seed).unwrap();
    fs::remove_dir_all(host.volume("data-1")).unwrap();
    let first = host.run(&services[0]);
    let is_refused = async || first.log().contains("`chatctl cluster replace 1`");
    eventually("the new volume is refused", is_refused).await;
    drop(first);
    others[1].chatctl(&["cluster", "replace", "1", "--yes"]);
    let first = host.run(&services[0]);
    until_healthy(&first).await;
    first.chatctl(&["login", "alice"]);
    let history = first.chatctl(&["read", "#general"]);
    for text in ["from a single node", "before the kill", "after the kill"] {
        assert!(history.contains(text), "{history}");
    }
    assert_eq!(first.stop(), Some(0));

    drop(others);
    (1..=3).for_each(|id| fs::remove_dir_all(host.volume(&format!("data-{id}"))).unwrap());
    for node in &Vec::from_iter(services.iter().map(|service| host.run(service))) {
        eventually("the team does not start over", async || {
            node.health().1.contains("its data directory is empty")
                && node.log().contains("restore a backup")
        })
        .await;
    }
}

#[test]
fn a_compose_file_for_a_proxy_is_valid_and_publishes_only_on_loopback() {
    require(program("docker-compose", "docker-compose"));
    let dir = tempfile::tempdir().unwrap();
    let flags =
        "init --for compose --nodes a,no --public https://chat.example.org --proxy 172.16.0.0/12";
    create(dir.path(), flags);
    let names: Vec<_> = compose_services(dir.path()).into_iter().map(|one| one.name).collect();
    assert_eq!(names, ["a", "no"]);
    let services = &yaml(&dir.path().join("compose.yaml"))[0]["services"];
    assert_eq!(strings(&services["no"]["ports"]), ["127.0.0.1:7421:7411"]);

    let volume =
        |dir: &Path| yaml(&dir.join("resolved.yaml"))[0]["volumes"]["data-2"]["name"].clone();
    let other = tempfile::tempdir().unwrap();
    create(other.path(), flags);
    compose_services(other.path());
    let name = volume(other.path());
    assert_ne!(name, volume(dir.path()), "each cluster has its own volumes");
    let renamed = dir.path().join("renamed");
    fs::rename(other.path(), &renamed).unwrap();
    compose_services(&renamed);
    assert_eq!(volume(&renamed), name);
}

#[test]
fn the_kubernetes_manifests_are_valid_and_mount_each_nodes_files() {
    require(python_program("kubernetes-validate"));
    require(program("docker-compose", "docker-compose"));
    let dir = tempfile::tempdir().unwrap();
    let public = "--public https://chat.example.org";
    let roots = dir.path().join("0/ca/ca.pem");
    let variants = [
        " --namespace chat".to_owned(),
        format!(" {public} --proxy 10.0.0.0/8"),
        format!(
            " {public} --acme --acme-directory https://127.0.0.1:1 --acme-ca {}",
            roots.display()
        ),
    ];
    let mut files = Vec::new();
    for (number, flags) in variants.iter().enumerate() {
        let team = dir.path().join(number.to_string());
        create(&team, &format!("init --for kubernetes{flags}"));
        assert_mounts_resolve(&team);
        files.push(team.join("kubernetes.yaml"));
    }
    succeed(Command::new("kubernetes-validate").arg("--strict").args(&files));
    assert_eq!(yaml(&dir.path().join("0/kustomization.yaml"))[0]["namespace"], "chat");
    for (team, name) in
        [("0", "holdfast"), ("0", "holdfast.chat.svc"), ("1", "holdfast.default.svc")]
    {
        let node = dir.path().join(team).join("node-2");
        assert!(fs::read_to_string(node.join("node.toml")).unwrap().contains(&format!("{name:?}")));
        let (_, text) = output(Command::new("openssl").current_dir(node).args([
            "x509",
            "-in",
            "node.pem",
            "-checkhost",
            name,
        ]));
        assert!(text.contains("does match"), "{text}");
    }
    let misspelt = fs::read_to_string(&files[0]).unwrap().replace("podManagement", "podManagment");
    fs::write(&files[0], misspelt).unwrap();
    let (code, text) = output(Command::new("kubernetes-validate").arg("--strict").arg(&files[0]));
    assert!(code != Some(0) && text.contains("podManagmentPolicy"), "{text}");
}

/// Follows each pod's mounts through the projected volume and the Secrets to the files of its node.
fn assert_mounts_resolve(team: &Path) {
    let find = |array: &Value, pointer: &str, value: &str| {
        let mut items = array.as_array().unwrap().iter();
        items
            .find(|item| item.pointer(pointer).is_some_and(|found| found == value))
            .unwrap()
            .clone()
    };
    let set = find(&yaml(&team.join("kubernetes.yaml")).into(), "/kind", "StatefulSet");
    let secrets = &yaml(&team.join("kustomization.yaml"))[0]["secretGenerator"];
    assert!(set["spec"]["minReadySeconds"].as_u64() > Some(30), "a rollout outlasts DNS caches");
    let pod_spec = &set["spec"]["template"]["spec"];
    let ready_delay_s = pod_spec["containers"][0]["readinessProbe"]["initialDelaySeconds"].as_u64();
    assert!(ready_delay_s > Some(30), "also where the controller ignores minReadySeconds");
    let sources = &find(&pod_spec["volumes"], "/name", "nodes")["projected"]["sources"];
    for pod in 0..set["spec"]["replicas"].as_u64().unwrap() {
        let (node, secret) = (format!("node-{}", pod + 1), format!("holdfast-node-{}", pod + 1));
        let config = fs::read_to_string(team.join(&node).join("node.toml")).unwrap();
        let service = set["spec"]["serviceName"].as_str().unwrap();
        assert!(config.contains(&format!("id = {}\npeer = \"holdfast-{pod}.{service}:", pod + 1)));
        let items = &find(sources, "/secret/name", &secret)["secret"]["items"];
        let generated = strings(&find(secrets, "/name", &secret)["files"]);
        let files = fs::read_dir(team.join(&node)).unwrap().map(|file| file.unwrap().file_name());
        for file in files.map(|name| name.into_string().unwrap()).filter(|name| name != "data") {
            let mounts = &pod_spec["containers"][0]["volumeMounts"];
            let mount = find(mounts, "/mountPath", &format!("/etc/holdfast/{file}"));
            let path = mount["subPathExpr"].as_str().unwrap();
            let path = path.replace("$(POD_NAME)", &format!("holdfast-{pod}"));
            assert_eq!(find(items, "/path", &path)["key"], file);
            assert!(generated.contains(&format!("{node}/{file}")), "{generated:?}");
        }
    }
}
