//! An S3 server on loopback, with one bucket in a directory and faults on request. It checks no signature; the tests
//! with SeaweedFS do that.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Write as _},
    net::{SocketAddr, TcpListener},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    thread::{self, JoinHandle},
};

use axum::{
    Router,
    body::Bytes,
    extract::{DefaultBodyLimit, State},
    http::{HeaderMap, Method, StatusCode, Uri, header::DATE},
    response::IntoResponse,
    serve::ListenerExt as _,
};
use jiff::{SignedDuration, Timestamp, fmt::rfc2822::DateTimePrinter};
use reqwest::Url;
use tempfile::TempDir;
use tokio::{runtime::Builder, sync::oneshot};

/// The contents of a credentials file for it.
pub const CREDENTIALS: &str =
    "[default]\naws_access_key_id = TESTKEY\naws_secret_access_key = test/secret+1\n";

/// A request, as a fault sees it.
#[derive(Clone, Debug)]
pub struct Request {
    /// `LIST`, `GET`, `PUT` or `DELETE`.
    pub verb: String,
    /// The object's key, or the prefix of a listing.
    pub key: String,
}

/// A response in place of the usual one.
#[derive(Clone, Debug, Default)]
pub struct Reply {
    /// Its status code.
    pub status: u16,
    /// Its body.
    pub body: Vec<u8>,
    /// The amount by which its date is ahead.
    pub skew: SignedDuration,
}

impl Reply {
    /// An error with this code. `more` is further XML.
    #[must_use]
    pub fn error(status: u16, code: &str, more: &str) -> Self {
        let body = format!("<Error><Code>{code}</Code>{more}</Error>").into_bytes();
        Self { status, body, ..Self::default() }
    }
}

type Fault = Arc<dyn Fn(&Request) -> Option<Reply> + Send + Sync>;

/// A running server.
#[expect(missing_debug_implementations, reason = "it holds a function")]
pub struct S3 {
    /// The address on which it listens.
    pub address: SocketAddr,
    shared: Arc<Shared>,
    /// Dropping the sender stops the thread.
    server: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

struct Shared {
    dir: TempDir,
    page_keys: usize,
    fault: Mutex<Fault>,
    received_bytes: AtomicU64,
}

impl S3 {
    /// Starts a server whose listings have pages of this many keys.
    ///
    /// # Panics
    /// When there is no port or directory for it.
    #[must_use]
    pub fn start(page_keys: usize) -> Self {
        Self::start_at("127.0.0.1:0", page_keys)
    }

    /// Like [`Self::start`], at this address.
    ///
    /// # Panics
    /// When it cannot listen, or there is no directory for it.
    #[must_use]
    pub fn start_at(address: &str, page_keys: usize) -> Self {
        let listener = TcpListener::bind(address).expect("a port");
        let (dir, fault) =
            (tempfile::tempdir().expect("a directory"), Mutex::<Fault>::new(Arc::new(|_| None)));
        let shared = Arc::new(Shared { dir, page_keys, fault, received_bytes: AtomicU64::new(0) });
        let (address, own) = (listener.local_addr().expect("an address"), Arc::clone(&shared));
        listener.set_nonblocking(true).expect("a socket");
        let (stop, stopped) = oneshot::channel();
        // The server has its own runtime, because a test may block its own.
        let server = thread::spawn(move || {
            let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
            runtime.block_on(async {
                let listener = tokio::net::TcpListener::from_std(listener).expect("a socket");
                let listener = listener.tap_io(|stream| drop(stream.set_nodelay(true)));
                let router = Router::new()
                    .fallback(serve)
                    .layer(DefaultBodyLimit::disable())
                    .with_state(own);
                tokio::spawn(axum::serve(listener, router).into_future());
                drop(stopped.await);
            });
            // A fault may block its request forever.
            runtime.shutdown_background();
        });
        Self { address, shared, server: Some((stop, server)) }
    }

    /// The URL of a prefix.
    #[must_use]
    pub fn url(&self, prefix: &str) -> String {
        format!("http://{}/bucket/{prefix}", self.address)
    }

    /// The directory with the objects.
    #[must_use]
    pub fn dir(&self) -> &Path {
        self.shared.dir.path()
    }

    /// The keys of all objects, in order.
    #[must_use]
    pub fn keys(&self) -> Vec<String> {
        let mut keys = Vec::new();
        let mut open = vec![PathBuf::new()];
        while let Some(folder) = open.pop() {
            for entry in fs::read_dir(self.dir().join(&folder)).into_iter().flatten().flatten() {
                let key = folder.join(entry.file_name());
                if entry.path().is_dir() {
                    open.push(key);
                } else {
                    keys.push(key.display().to_string());
                }
            }
        }
        keys.sort();
        keys
    }

    /// The size of all objects that it was sent.
    #[must_use]
    pub fn received_bytes(&self) -> u64 {
        self.shared.received_bytes.load(Relaxed)
    }

    /// Shows each further request to `fault` first, which may block it or respond to it.
    pub fn set_fault(&self, fault: impl Fn(&Request) -> Option<Reply> + Send + Sync + 'static) {
        *self.shared.fault.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(fault);
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        if let Some((stop, server)) = self.server.take() {
            drop(stop);
            drop(server.join());
        }
        // A blocked request would keep the directory.
        drop(fs::remove_dir_all(self.dir()));
    }
}

async fn serve(
    State(shared): State<Arc<Shared>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> impl IntoResponse {
    let respond = move || {
        if method == Method::PUT && !headers.contains_key("content-md5") {
            return Ok(Reply::error(400, "InvalidRequest", ""));
        }
        shared.respond(
            method.as_str(),
            &Url::parse(&format!("http://s3{uri}")).map_err(io::Error::other)?,
            &body,
        )
    };
    let reply = tokio::task::spawn_blocking(respond).await.map_err(io::Error::other).flatten();
    let Reply { status, body, skew } =
        reply.unwrap_or_else(|_| Reply::error(500, "InternalError", ""));
    let date = DateTimePrinter::new().timestamp_to_rfc9110_string(&(Timestamp::now() + skew));
    (StatusCode::from_u16(status).expect("a status"), [(DATE, date.expect("a date"))], body)
}

impl Shared {
    fn respond(&self, method: &str, url: &Url, body: &[u8]) -> io::Result<Reply> {
        let query = BTreeMap::from_iter(url.query_pairs().into_owned());
        let Some(key) = url.path().strip_prefix("/bucket/") else {
            return Ok(Reply::error(404, "NoSuchBucket", ""));
        };
        let (verb, key) = query.get("prefix").map_or((method, key), |prefix| ("LIST", prefix));
        let fault = Arc::clone(&self.fault.lock().unwrap_or_else(PoisonError::into_inner));
        if let Some(reply) = fault(&Request { verb: verb.to_owned(), key: key.to_owned() }) {
            return Ok(reply);
        }
        let path = self.dir.path().join(key);
        let body = match verb {
            "LIST" => Ok(self.list(key, query.get("continuation-token")).into_bytes()),
            "PUT" => {
                self.received_bytes.fetch_add(body.len() as u64, Relaxed);
                fs::create_dir_all(path.with_file_name(""))?;
                let mut file = tempfile::NamedTempFile::new()?;
                file.write_all(body)?;
                file.persist(path).map(|_| Vec::new()).map_err(io::Error::from)
            }
            "DELETE" => fs::remove_file(path).map(|()| Vec::new()),
            _ => fs::read(path),
        };
        Ok(body.map_or_else(
            |_| Reply::error(404, "NoSuchKey", ""),
            |body| Reply { status: 200, body, ..Reply::default() },
        ))
    }

    /// Lists a folder, as with the delimiter `/`.
    fn list(&self, prefix: &str, after: Option<&String>) -> String {
        let item = |entry: fs::DirEntry| {
            let (name, metadata) = (entry.file_name().into_string().ok()?, entry.metadata().ok()?);
            let (time, size) =
                (Timestamp::try_from(metadata.modified().ok()?).ok()?, metadata.len());
            let xml = if metadata.is_dir() {
                format!("<CommonPrefixes><Prefix>{prefix}{name}/</Prefix></CommonPrefixes>")
            } else {
                format!(
                    "<Contents><Key>{prefix}{name}</Key><LastModified>{time}</LastModified><Size>{size}</Size></Contents>"
                )
            };
            (Some(&name) > after).then_some((name, xml))
        };
        let entries = fs::read_dir(self.dir.path().join(prefix)).into_iter().flatten().flatten();
        let items = BTreeMap::from_iter(entries.filter_map(item));
        let last = items.keys().nth(self.page_keys - 1).filter(|_| items.len() > self.page_keys);
        format!(
            "<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><IsTruncated>{}</IsTruncated>{}{}\
             </ListBucketResult>",
            last.is_some(),
            last.map(|it| format!("<NextContinuationToken>{it}</NextContinuationToken>"))
                .unwrap_or_default(),
            String::from_iter(items.values().take(self.page_keys).cloned())
        )
    }
}
