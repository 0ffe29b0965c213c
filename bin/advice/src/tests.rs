//! The sentences, and the command that a finding offers.

use std::path::Path;

use super::*;

fn site(dir: &str) -> Site {
    let own = Own { id: 2, address: "b.example.org:7410".to_owned(), is_alone: false };
    Site { own: Some(own), ..Site::new("holdfast", Path::new(dir)) }
}

#[test]
fn a_node_is_started_before_its_data_is_given_up() {
    assert_eq!(
        site(PACKAGED_DIR).node_down(3, None).to_string(),
        "Start node 3, and if it stops again, read the last error in its log. If the host of node 3 is lost, run `sudo holdfast \
         invite HOST --replace` on the host of a running node, with the address of node 3 as HOST, which gives up the old data \
         of node 3. Then run `sudo holdfast join` on the new host."
    );
}

#[test]
fn only_a_nodes_own_directory_is_spelled_out() {
    let text = site("/srv/our chat").unusable_data(true).to_string();
    for command in [
        "`holdfast invite b.example.org:7410 --replace --dir DIR`",
        "`holdfast join --dir '/srv/our chat'` on this host",
        "`holdfast recover --force --config DIR/node.toml`",
    ] {
        assert!(text.contains(command), "{text}");
    }
}

#[test]
fn a_recovery_names_a_node_only_if_no_stopped_one_may_have_more() {
    let text = |stopped| site(PACKAGED_DIR).outage(stopped, &[1], Some(3), None).to_string();
    assert!(text(&[]).contains("node.toml` on the host of node 3, which gives up"));
    assert!(text(&[2]).starts_with("Start node 2,") && !text(&[2]).contains("node 3"));
}

#[test]
fn a_host_without_the_cas_key_is_not_told_to_invite() {
    let site = Site { can_invite: false, ..site("team") };
    let all = [site.node_down(3, Some(1)), site.empty_member(3, 3.into()), site.former_disk(2)];
    for text in all.map(|advice| advice.to_string()) {
        assert!(text.contains("chatctl cluster replace") && !text.contains("invite"), "{text}");
    }
}

#[test]
fn a_command_is_offered_only_if_it_is_harmless_on_its_own() {
    let site = site(PACKAGED_DIR);
    assert_eq!(site.add_host().command(), Some("sudo holdfast invite HOST"));
    assert_eq!(
        site.forked(3, 3.into(), 7).command(),
        Some("sudo holdfast salvage --out salvaged-7.jsonl")
    );
    for advice in
        [site.node_down(3, Some(1)), site.empty_member(3, 3.into()), Advice::confirm_date()]
    {
        assert_eq!(advice.command(), None, "{advice}");
    }
}
