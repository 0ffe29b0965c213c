//! Hubot, Errbot, Slack Machine and Apprise, unchanged apart from the manual's preloads.
//!
//! They take long to install, so this is a command outside the test tiers. The script `run` installs them and runs it.

#[path = "../fixture.rs"]
mod fixture;

use tests::{
    cluster::{Cluster, PASSWORD, Programs, eventually},
    prerequisites::{python_program, require},
    uploader::random_bytes,
    workload::outgoing,
};

use self::fixture::{BOT, OPS, PYTHON_GUARD, Program, Team, example, plaintext_cluster};

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };

const HUBOT_SCRIPT: &str = r"
export default (robot) => {
  robot.respond(/ping (\w+)/, (res) => res.send(`pong ${res.match[1]} for ${res.message.user.name}`));
};
";

const ERRBOT_CONFIG: &str = r#"
import logging, os

BACKEND = "SlackV3"
BOT_IDENTITY = {"token": os.environ["SLACK_BOT_TOKEN"], "app_token": os.environ["SLACK_APP_TOKEN"]}
BOT_DATA_DIR = os.getcwd()
BOT_EXTRA_PLUGIN_DIR = "plugins"
BOT_ADMINS = BOT_ADMINS_NOTIFICATIONS = ()
BOT_LOG_FILE, BOT_LOG_LEVEL = None, logging.INFO
# The default plugins include one that asks the internet for the newest version.
CORE_PLUGINS = ("ACLs",)
"#;

const ERRBOT_PLUGIN: &str = r#"
from errbot import BotPlugin, botcmd

class Ping(BotPlugin):
    @botcmd
    def ping(self, message, text):
        return f"pong {text} for {message.frm.username}"
"#;

const MACHINE_SETTINGS: &str = r#"
import os

SLACK_BOT_TOKEN, SLACK_APP_TOKEN = os.environ["SLACK_BOT_TOKEN"], os.environ["SLACK_APP_TOKEN"]
PLUGINS = ["ping.Ping"]
"#;

const MACHINE_PLUGIN: &str = r#"
from machine.plugins.base import MachineBasePlugin
from machine.plugins.decorators import respond_to

class Ping(MachineBasePlugin):
    @respond_to(r"ping (?P<text>\w+)")
    async def ping(self, message, text):
        await message.react("eyes")
        await message.say(f"pong {text} for {message.sender.name}")
"#;

#[tokio::main]
async fn main() {
    Box::pin(hubot()).await;
    Box::pin(errbot()).await;
    Box::pin(slack_machine()).await;
    Box::pin(apprise()).await;
    println!("Hubot, Errbot, Slack Machine and Apprise passed");
}

/// A Python program with one of the manual's preloads.
fn python(team: &Team, words: &[&str], preload: &str) -> Program {
    require(python_program(words[0]));
    Program::new(team, words).file("sitecustomize.py", [PYTHON_GUARD, example(preload)].concat())
}

/// Checks the bot's reply in a channel and in a direct conversation. `prefix` addresses the bot.
async fn check_ping(team: &Team, bot: Program, prefix: &str) -> Program {
    let mut bot = bot.start();
    team.wait_until_connected(&mut bot, &format!("{prefix}ping lobby")).await;
    let me = team.owner.me().await.unwrap().name;
    for (to, text) in [(OPS, "channel"), (&format!("@{BOT}"), "direct")] {
        team.send(to, &format!("{prefix}ping {text}")).await;
        team.reply(to, &format!("pong {text} for {me}")).await;
    }
    team.assert_no_unknown_methods().await;
    bot
}

async fn hubot() {
    let team = Team::on(Cluster::start(PROGRAMS, 1).await).await;
    let adapter = "@hubot-friends/hubot-slack";
    let mut bot = Program::new(&team, &["node_modules/.bin/hubot", "--adapter", adapter])
        .npm_packages("frameworks")
        .file("holdfast.cjs", example("holdfast.cjs"))
        .file("scripts/ping.mjs", HUBOT_SCRIPT);
    bot.command
        .env("NODE_OPTIONS", "--require ./guard.cjs --require ./holdfast.cjs")
        .env("HUBOT_HTTPD", "false")
        .env("HUBOT_SLACK_BOT_TOKEN", &team.settings["SLACK_BOT_TOKEN"])
        .env("HUBOT_SLACK_APP_TOKEN", &team.settings["SLACK_APP_TOKEN"]);
    check_ping(&team, bot, &format!("@{BOT} ")).await;
}

async fn errbot() {
    // Its socket client uses TLS only on port 443.
    let team = Team::on(plaintext_cluster().await).await;
    let bot = python(&team, &["errbot"], "sitecustomize.py for slack_sdk")
        .file("config.py", ERRBOT_CONFIG)
        .file("plugins/ping.plug", "[Core]\nName = Ping\nModule = ping\n")
        .file("plugins/ping.py", ERRBOT_PLUGIN);
    check_ping(&team, bot, "!").await;
}

async fn slack_machine() {
    let team = Team::on(Cluster::start(PROGRAMS, 1).await).await;
    let bot = python(&team, &["slack-machine"], "sitecustomize.py for slack_sdk")
        .file("local_settings.py", MACHINE_SETTINGS)
        .file("ping.py", MACHINE_PLUGIN);
    // It knows only the direct conversations that existed when it started.
    team.send(&format!("@{BOT}"), "hello").await;
    let _bot = check_ping(&team, bot, &format!("@{BOT} ")).await;

    // It learns of a new channel and a new user from events.
    let newcomer = team.cluster.client(&team.cluster.ids());
    newcomer.register("newcomer", PASSWORD, None).await.unwrap();
    newcomer.create_channel("new", false, None).await.unwrap();
    newcomer.invite("new", BOT).await.unwrap();
    let ping = outgoing("#new".parse().unwrap(), format!("@{BOT} ping later"));
    eventually("Slack Machine has looked up the channel, and replies", async || {
        newcomer.send(&ping).await.unwrap();
        !team.bot_messages("#new").await.is_empty()
    })
    .await;
    team.reply("#new", "pong later for newcomer").await;
}

async fn apprise() {
    let team = Team::on(Cluster::start(PROGRAMS, 1).await).await;
    let url = format!("slack://{}/{OPS}", team.settings["SLACK_BOT_TOKEN"]);
    let words = ["apprise", "-vv", "--body", "Backup failed", "--attach", "backup.log", &url];
    let content = random_bytes("log", 10_000);
    python(&team, &words, "sitecustomize.py for Apprise").file("backup.log", &content).run(0).await;
    team.reply(OPS, "Backup failed").await;
    team.assert_file(team.bot_messages(OPS).await.last().unwrap(), &content).await;
    team.assert_no_unknown_methods().await;
}
