//! An S3 server on loopback, with one bucket in a directory and faults on request. It checks no signature; the tests
//! with SeaweedFS do that.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    thread::{self, JoinHandle},
};

use jiff::{SignedDuration, Timestamp, fmt::rfc2822::DateTimePrinter};
use reqwest::Url;
use tempfile::TempDir;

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
    acceptor: Option<JoinHandle<()>>,
}

struct Shared {
    dir: TempDir,
    page_keys: usize,
    fault: Mutex<Fault>,
    received_bytes: AtomicU64,
    is_stopped: AtomicBool,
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
        let shared = Arc::new(Shared {
            dir,
            page_keys,
            fault,
            received_bytes: AtomicU64::new(0),
            is_stopped: AtomicBool::new(false),
        });
        let (address, own) = (listener.local_addr().expect("an address"), Arc::clone(&shared));
        let acceptor = thread::spawn(move || {
            for stream in
                listener.incoming().flatten().take_while(|_| !own.is_stopped.load(Relaxed))
            {
                let shared = Arc::clone(&own);
                thread::spawn(move || shared.serve(&stream));
            }
        });
        Self { address, shared, acceptor: Some(acceptor) }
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
        // A connection wakes the acceptor, which then frees the address.
        self.shared.is_stopped.store(true, Relaxed);
        if TcpStream::connect(self.address).is_ok() {
            drop(self.acceptor.take().map(JoinHandle::join));
        }
        // The thread of an open connection would keep the directory.
        drop(fs::remove_dir_all(self.dir()));
    }
}

impl Shared {
    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let mut reader = BufReader::new(stream);
        loop {
            let head =
                reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let head = Vec::from_iter(head);
            let Some((method, target)) = head.first().and_then(|line| line.split_once(' ')) else {
                return Ok(());
            };
            let header = |name| head.iter().find_map(|line| line.strip_prefix(name));
            let mut body =
                vec![0; header("content-length: ").and_then(|it| it.parse().ok()).unwrap_or(0)];
            reader.read_exact(&mut body)?;
            let url = Url::parse(&format!("http://s3{}", target.trim_end_matches(" HTTP/1.1")))
                .map_err(io::Error::other)?;
            let Reply { status, body, skew } =
                if method == "PUT" && header("content-md5: ").is_none() {
                    Reply::error(400, "InvalidRequest", "")
                } else {
                    self.respond(method, &url, &body)?
                };
            let date = DateTimePrinter::new()
                .timestamp_to_rfc9110_string(&(Timestamp::now() + skew))
                .map_err(io::Error::other)?;
            let head = format!(
                "HTTP/1.1 {status} S3\r\ndate: {date}\r\ncontent-length: {}\r\n\r\n",
                body.len()
            );
            stream.write_all(&[head.as_bytes(), &body].concat())?;
        }
    }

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
