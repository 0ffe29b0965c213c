//! Context shared by all commands: configuration, session, client and output.

use std::{env, time::Duration};

use jiff::Timestamp;
use serde::Serialize;

use crate::{
    Client, ClientError, ENDPOINTS_MAX, Endpoint, LoginResponse, Options, PAGE_ITEMS_MAX, Page,
    Target,
    args::Global,
    config::Config,
    discovery::Discovered,
    output::{Output, visible_line},
    session::{Session, Store},
};

const USER_AGENT: &str = concat!("chatctl/", env!("CARGO_PKG_VERSION"));
/// Requests fail immediately during an outage, unless `--timeout` is longer than this.
const FAIL_FAST_TIMEOUT: Duration = Duration::from_secs(10);

/// Pagination arguments of a list command.
pub(crate) struct Pagination {
    /// Maximum number of items.
    pub(crate) limit: u64,
    /// The cursor to start after.
    pub(crate) after: Option<String>,
}

/// The context of one invocation.
#[derive(Debug)]
pub(crate) struct App {
    pub(crate) config: Config,
    pub(crate) output: Output,
    pub(crate) no_input: bool,
    /// Request timeout, including retries.
    pub(crate) timeout: Duration,
    client: Client,
    /// Whether the credential is the API token in `HOLDFAST_TOKEN`. The stored session is then not used.
    pub(crate) uses_api_token: bool,
    user: Option<String>,
    /// The cluster's endpoints, as stored in the session.
    nodes: Vec<String>,
}

impl App {
    pub(crate) fn new(global: &Global, output: Output) -> Result<Self, ClientError> {
        let config = Config::load(global)?;
        let api_token = api_token()?;
        let uses_api_token = api_token.is_some();
        let stored = if uses_api_token { None } else { Store::new(&config.profile)?.load()? };
        let session = stored.filter(|session| session.belongs_to(&config.endpoints));
        let client = Client::with_user_agent(
            Options {
                endpoints: endpoints(&config, session.as_ref()),
                ca: config.ca.clone(),
                token: api_token.or_else(|| session.as_ref().map(|session| session.token.clone())),
                timeout: global.timeout,
                read: global.read,
            },
            USER_AGENT,
        )?;
        if global.timeout <= FAIL_FAST_TIMEOUT {
            client.enable_fail_fast();
        }
        client.saw(session.as_ref().map_or(0, |session| session.index));
        let (user, nodes) = session.map(|session| (session.user, session.endpoints)).unzip();
        let nodes = nodes.unwrap_or_default();
        Ok(Self {
            config,
            output,
            no_input: global.no_input,
            timeout: global.timeout,
            client,
            uses_api_token,
            user,
            nodes,
        })
    }

    /// The client, whether logged in or not.
    pub(crate) fn anonymous(&self) -> &Client {
        &self.client
    }

    /// Returns the client, or an error if there is neither a session nor an API token.
    pub(crate) fn client(&self) -> Result<&Client, ClientError> {
        if self.uses_api_token { Ok(&self.client) } else { self.user().map(|_user| &self.client) }
    }

    /// The name of the account that requests act as. The stored one may be from before a rename.
    pub(crate) async fn username(&self) -> Result<String, ClientError> {
        Ok(self.client()?.me().await?.name)
    }

    /// The name that nodes give a conversation now. It differs for the former name of a person.
    pub(crate) async fn current_label(&self, target: &Target) -> Result<String, ClientError> {
        let Target::User(name) = target else { return Ok(target.to_string()) };
        let found = self.client()?.filter_people(&[("match", name)], None, 1).await?.items.pop();
        Ok(found.map_or_else(|| target.to_string(), |it| format!("@{}", it.name)))
    }

    /// The name of the user who is logged in. Fails with an API token.
    pub(crate) fn user(&self) -> Result<&str, ClientError> {
        self.user.as_deref().ok_or_else(|| {
            if self.uses_api_token {
                return self.explain(ClientError::Refused {
                    status: 403,
                    code: "session_required".to_owned(),
                    message: "this command needs a login session, not an API token".to_owned(),
                    hint: None,
                });
            }
            let login = self.login_command("NAME");
            // The same status and code that a node returns for a request without a token.
            ClientError::Refused {
                status: 401,
                code: "unauthenticated".to_owned(),
                message: "not logged in".to_owned(),
                hint: Some(format!("log in to this cluster first: {login}")),
            }
        })
    }

    /// Whether the session lists this endpoint.
    pub(crate) fn knows(&self, endpoint: &Endpoint) -> bool {
        self.nodes.contains(&endpoint.to_string())
    }

    /// Adds a hint to an error that is caused by the session or the API token.
    pub(crate) fn explain(&self, error: ClientError) -> ClientError {
        match (error, self.user.as_deref()) {
            (ClientError::Refused { status, code, message, hint }, _) if self.uses_api_token => {
                let hint = if code == "session_required" {
                    Some(format!(
                        "unset HOLDFAST_TOKEN, and log in: {}",
                        self.login_command("NAME")
                    ))
                } else if status == 401 || code == "session_ended" {
                    let hint = "the token in HOLDFAST_TOKEN is wrong, expired or revoked, or its account is \
                                suspended; `chatctl token create` makes a new one";
                    Some(hint.to_owned())
                } else {
                    hint
                };
                ClientError::Refused { status, code, message, hint }
            }
            (ClientError::Refused { status, code, message, .. }, Some(user))
                if (status == 401 && !is_about_input(&code)) || code == "session_ended" =>
            {
                let stored = self.own_session().ok().flatten().and_then(|it| it.login_arguments);
                let command = self.login_command(stored.as_deref().unwrap_or(user));
                let hint = Some(format!("log in again: {command}"));
                ClientError::Refused { status, code, message, hint }
            }
            (error, _) => error,
        }
    }

    /// Prints a paginated list up to the limit, with a note on how to continue.
    pub(crate) async fn list<T: Serialize>(
        &self,
        Pagination { limit, mut after }: Pagination,
        fetch: impl AsyncFn(Option<&str>, u64) -> Result<Page<T>, ClientError>,
        text: impl Fn(&T) -> String,
    ) -> Result<(), ClientError> {
        let mut left = limit;
        while left > 0 {
            let page = fetch(after.as_deref(), left.min(PAGE_ITEMS_MAX)).await?;
            left = left.saturating_sub(u64::try_from(page.items.len()).unwrap_or(u64::MAX));
            page.items.iter().try_for_each(|item| self.output.item(item, &text(item)))?;
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
        let next = visible_line(&after.unwrap_or_default());
        self.output.note(&format!("more results: continue with --after {next}"));
        Ok(())
    }

    /// The command line that logs in with this profile.
    pub(crate) fn login_command(&self, name: &str) -> String {
        match self.config.profile.as_str() {
            "default" => format!("chatctl login {name}"),
            profile => format!("chatctl --profile {profile} login {name}"),
        }
    }

    fn store(&self) -> Result<Store, ClientError> {
        Store::new(&self.config.profile)
    }

    /// Stores a new session.
    pub(crate) fn store_login(
        &mut self,
        response: &LoginResponse,
        nodes: Vec<String>,
        login_arguments: Option<String>,
    ) -> Result<(), ClientError> {
        if let Some(before) = self.user.replace(response.user.name.clone())
            && before != response.user.name
        {
            self.output.note(&format!(
                "replaced the session of {before}; use a separate --profile for each user to keep both"
            ));
        }
        if self.uses_api_token {
            self.output.note("HOLDFAST_TOKEN is set: unset it to use this session");
        }
        let mut endpoints: Vec<String> = vec![self.client.preferred().to_string()];
        let known = self.config.endpoints.iter().map(ToString::to_string);
        for endpoint in known.chain(nodes).take(ENDPOINTS_MAX) {
            if !endpoints.contains(&endpoint) {
                endpoints.push(endpoint);
            }
        }
        self.store()?.save(&Session {
            user: response.user.name.clone(),
            token: response.token.clone(),
            expires: response.expires.clone(),
            endpoints,
            index: self.client.index(),
            discovered_s: Timestamp::now().as_second(),
            login_arguments,
        })
    }

    /// Updates the nodes in the stored session.
    pub(crate) fn store_nodes(&self, discovered: Discovered) -> Result<(), ClientError> {
        let Discovered { urls: mut nodes, is_current } = discovered;
        let Some(mut session) = self.own_session()? else { return Ok(()) };
        session.discovered_s = Timestamp::now().as_second();
        // The configured endpoints stay, because the session is found by them.
        if is_current || session.endpoints.len() + nodes.len() > ENDPOINTS_MAX {
            let configured = Vec::from_iter(self.config.endpoints.iter().map(ToString::to_string));
            session.endpoints.retain(|it| nodes.contains(it) || configured.contains(it));
        }
        nodes.dedup();
        nodes.retain(|node| !session.endpoints.contains(node));
        session.endpoints.extend(nodes);
        session.endpoints.truncate(ENDPOINTS_MAX);
        self.store()?.save(&session)
    }

    /// Loads the stored session, if it is the one that requests use.
    pub(crate) fn own_session(&self) -> Result<Option<Session>, ClientError> {
        let stored = if self.uses_api_token { None } else { self.store()?.load()? };
        Ok(stored.filter(|session| self.client.token().as_deref() == Some(&session.token)))
    }

    /// Removes the stored session.
    pub(crate) fn forget_login(&mut self) -> Result<(), ClientError> {
        self.user = None;
        self.store()?.remove()
    }

    /// Stores the preferred node and the session's log index, unless the stored session has changed meanwhile.
    /// A node with a new address is added only if the command `has_succeeded` there.
    pub(crate) fn save_session(&self, has_succeeded: bool) -> Result<(), ClientError> {
        let Some(mut session) = self.own_session()? else { return Ok(()) };
        let before = session.clone();
        let preferred = self.client.preferred().to_string();
        if has_succeeded || session.endpoints.contains(&preferred) {
            session.endpoints.retain(|endpoint| *endpoint != preferred);
            session.endpoints.insert(0, preferred);
            session.endpoints.truncate(ENDPOINTS_MAX);
        }
        session.index = session.index.max(self.client.index());
        if session == before { Ok(()) } else { self.store()?.save(&session) }
    }
}

/// Whether a 401 refers to a password or code that the user entered, and not to the session.
fn is_about_input(code: &str) -> bool {
    matches!(code, "bad_credentials" | "second_factor_required" | "second_factor_invalid")
}

/// Reads `HOLDFAST_TOKEN`. An empty value counts as unset.
fn api_token() -> Result<Option<String>, ClientError> {
    let value = env::var_os("HOLDFAST_TOKEN").unwrap_or_default();
    let token = value.to_string_lossy().trim().to_owned();
    if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(ClientError::usage_hint(
            "HOLDFAST_TOKEN contains a character that no token has",
            "set it to the output of `chatctl token create`",
        ));
    }
    Ok(Some(token).filter(|token| !token.is_empty()))
}

/// Fetches every page of a list.
pub(crate) async fn all_pages<T>(
    fetch: impl AsyncFn(Option<&str>) -> Result<Page<T>, ClientError>,
) -> Result<Vec<T>, ClientError> {
    pages_until(fetch, |_| false).await
}

/// Fetches the pages of a list, up to the one that has an item for which `is_last` holds.
pub(crate) async fn pages_until<T>(
    fetch: impl AsyncFn(Option<&str>) -> Result<Page<T>, ClientError>,
    mut is_last: impl FnMut(&T) -> bool,
) -> Result<Vec<T>, ClientError> {
    let (mut items, mut after) = (Vec::new(), None);
    loop {
        let page = fetch(after.as_deref()).await?;
        after = page.next.filter(|_| !page.items.iter().any(&mut is_last));
        items.extend(page.items);
        if after.is_none() {
            return Ok(items);
        }
    }
}

/// Returns the endpoints, with the one that responded last first. Discovered nodes are included unless endpoints
/// were given by flag or environment.
fn endpoints(config: &Config, session: Option<&Session>) -> Vec<Endpoint> {
    let known: Vec<Endpoint> = session
        .map(|session| session.endpoints.as_slice())
        .unwrap_or_default()
        .iter()
        .filter_map(|endpoint| endpoint.parse().ok())
        .collect();
    let mut ordered: Vec<Endpoint> = Vec::new();
    let first = known.first().filter(|first| config.endpoints.contains(first)).cloned();
    let discovered = if config.is_explicit { first.into_iter().collect() } else { known };
    for endpoint in discovered.into_iter().chain(config.endpoints.iter().cloned()) {
        if !ordered.contains(&endpoint) {
            ordered.push(endpoint);
        }
    }
    ordered.truncate(ENDPOINTS_MAX);
    ordered
}
