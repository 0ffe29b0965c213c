//! Tests against outside programs. `cargo test-external` runs them; `cargo test --workspace` does not.
//!
//! - `acme`: certificates are issued and renewed by Pebble, through failures of nodes and of the authority
//! - `api_guide`: the examples in the API guide print what the guide shows
//! - `bolt`: an app of Slack's Bolt library answers a slash command, and the manual's snippet verifies it
//! - `bots`: the API guide's example bots reply exactly once through a failover and a restart
//! - `containers`: the image runs under runc, and the generated manifests are valid
//! - `email`: links and notifications reach Mailpit, through outages of the relay, a failover and a restore
//! - `export`: `slack-export-viewer` renders an export, and a new cluster imports it without loss
//! - `firefox`: the web client works in Firefox, and receives push notifications there
//! - `ldap`: the manual's recipes work with OpenLDAP and Samba, and only a person whom they exclude is signed out
//! - `linearity`: Valgrind's instruction counts of our parsers grow linearly with the text
//! - `mcp`: the official MCP clients search and post, also while the leader is killed
//! - `monitoring`: Prometheus scrapes the nodes as the manual says, and its alerts fire
//! - `month`: with every feature switched on, somebody joins, is away for two weeks, and leaves
//! - `offsite`: a team comes back from SeaweedFS after the loss of every host, and `age` decrypts its backup
//! - `outgoing`: outgoing webhooks and slash commands work through a failover and a restore, with valid signatures
//! - `proxies`: the manual's nginx and Caddy configurations work in front of three nodes
//! - `push`: notifications arrive through a failover and a restore, and `http_ece` decrypts them
//! - `schemas`: `jsonschema` refuses request bodies that the node refuses
//! - `slack`: Bolt and Alertmanager use Slack's API, and every mention is answered although two nodes are killed
//! - `totp`: two-factor authentication works with `oathtool`, through a failover and a restore
//! - `uploads`: uploads and downloads with curl and `tus-js-client`, and through nginx
//! - `webhooks`: Alertmanager, Apprise, `slack_sdk` and curl post to a hook, and no alert is lost in a failover

mod acme;
mod api_guide;
mod bolt;
mod bots;
mod containers;
mod email;
mod export;
mod firefox;
mod ldap;
mod linearity;
mod mcp;
mod monitoring;
mod month;
mod offsite;
mod outgoing;
mod proxies;
mod push;
mod schemas;
mod slack;
mod totp;
mod uploads;
mod webhooks;

use tests::cluster::Programs;

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };
