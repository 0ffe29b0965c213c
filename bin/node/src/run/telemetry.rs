//! Structured logging to stderr: one line per event, as text or JSON.
//!
//! Passwords, tokens and message bodies are never logged at any level. Our own events contain none, and the `debug`
//! and `trace` events of dependencies, which may contain raw data, are dropped.

use std::{
    io::{self, IsTerminal},
    sync::OnceLock,
};

use engine::config::{Log, LogFormat, LogLevel};
use tracing::{Metadata, Subscriber, level_filters::LevelFilter};
use tracing_subscriber::{
    Layer, Registry, fmt,
    layer::{Context, SubscriberExt},
    reload,
    util::SubscriberInitExt,
};

/// Our own crates, whose events contain no secrets.
const OWN_CRATES: [&str; 8] =
    ["chat", "election", "engine", "http_api", "node", "replicated_log", "replication", "wal"];
/// The most verbose level for dependencies, regardless of `log.level`.
const DEPENDENCY_LEVEL: LevelFilter = LevelFilter::INFO;

static LEVEL: OnceLock<reload::Handle<LogFilter, Registry>> = OnceLock::new();

/// Passes events at this level and above.
#[derive(Clone, Copy, Debug)]
struct LogFilter(LevelFilter);

impl<S: Subscriber> Layer<S> for LogFilter {
    fn enabled(&self, line: &Metadata<'_>, _: Context<'_, S>) -> bool {
        let from = line.target().split("::").next().unwrap_or_default();
        let max_level =
            if OWN_CRATES.contains(&from) { self.0 } else { self.0.min(DEPENDENCY_LEVEL) };
        *line.level() <= max_level
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.0)
    }
}

/// Starts logging to stderr. A second call has no effect.
pub(crate) fn start(log: Log) {
    let (level, handle) = reload::Layer::new(filter(log.level));
    let lines = fmt::layer().with_writer(io::stderr).with_target(true);
    let lines = match log.format {
        LogFormat::Text => lines.with_ansi(io::stderr().is_terminal()).boxed(),
        LogFormat::Json => lines.json().flatten_event(true).boxed(),
    };
    match tracing_subscriber::registry().with(level).with(lines).try_init() {
        // The handle of the first call is kept, since its subscriber is the one in use.
        Ok(()) => drop(LEVEL.set(handle)),
        Err(error) => tracing::debug!(%error, "logging had been started before"),
    }
}

/// Changes the log level.
pub(crate) fn set_level(level: LogLevel) {
    if let Some(handle) = LEVEL.get()
        && let Err(error) = handle.reload(filter(level))
    {
        tracing::warn!(%error, "cannot change the log level");
    }
}

const fn filter(level: LogLevel) -> LogFilter {
    LogFilter(match level {
        LogLevel::Error => LevelFilter::ERROR,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Trace => LevelFilter::TRACE,
    })
}
