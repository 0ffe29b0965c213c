//! Tests of the ways to pack an export, and of the archives that are refused.

use std::{
    assert_matches, fs,
    io::{Cursor, Read, Write},
    os::unix::fs::symlink,
    path::Path,
};

use unicode_normalization::UnicodeNormalization;
use zip::{CompressionMethod, ZipWriter, write::SimpleFileOptions};

use super::{ENTRIES_MAX, Listing, PATH_BYTES_MAX, Source, archive, disk};
use crate::error::ImportError;

pub(crate) type Files = Vec<(String, Vec<u8>)>;

const LOCAL_HEADER: &[u8] = b"PK\x03\x04";
pub(crate) const CENTRAL_HEADER: &[u8] = b"PK\x01\x02";

fn files(paths: &[&str]) -> Files {
    paths.iter().map(|path| ((*path).to_owned(), b"content".to_vec())).collect()
}

pub(crate) fn zip(files: &Files, options: SimpleFileOptions) -> Vec<u8> {
    let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
    for (path, bytes) in files {
        writer.start_file(path, options).unwrap();
        writer.write_all(bytes).unwrap();
    }
    writer.finish().unwrap().into_inner()
}

pub(crate) fn stored() -> SimpleFileOptions {
    SimpleFileOptions::default().compression_method(CompressionMethod::Stored)
}

/// Edits the bytes from each occurrence of `marker` on.
pub(crate) fn patch(bytes: &mut [u8], marker: &[u8], edit: impl Fn(&mut [u8])) {
    for at in 0..bytes.len() {
        if bytes[at..].starts_with(marker) {
            edit(&mut bytes[at..]);
        }
    }
}

fn unpack(files: &Files, root: &Path) {
    for (path, bytes) in files {
        fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        fs::write(root.join(path), bytes).unwrap();
    }
}

/// Packs the files in every way that people do, below `root`.
pub(crate) fn packings(files: &Files, root: &Path) -> Vec<(&'static str, Source)> {
    let renamed = |rename: &dyn Fn(&str) -> String| -> Files {
        files.iter().map(|(path, bytes)| (rename(path), bytes.clone())).collect()
    };
    let deflated = SimpleFileOptions::default();
    let mut without_flag = zip(files, stored());
    patch(&mut without_flag, LOCAL_HEADER, |header| header[7] &= !8);
    patch(&mut without_flag, CENTRAL_HEADER, |header| header[9] &= !8);
    // macOS writes data descriptors, directories and resource forks, and decomposes names.
    let decomposed = renamed(&|path| format!("Export März/{path}").nfd().collect());
    let mut macos = ZipWriter::new_stream(Vec::new());
    macos.add_directory("Export März", deflated).unwrap();
    for (path, bytes) in decomposed.iter().rev() {
        for path in [path.clone(), format!("__MACOSX/{path}"), format!("{path}.d/._fork.json")] {
            macos.start_file(path, deflated).unwrap();
            macos.write_all(bytes).unwrap();
        }
    }
    macos.start_file(".DS_Store", deflated).unwrap();
    let zips = [
        ("zip", zip(files, deflated)),
        ("ZIP64", zip(files, deflated.large_file(true))),
        ("no UTF-8 flag", without_flag),
        ("macOS", macos.finish().unwrap().into_inner()),
        ("Windows", zip(&renamed(&|it| format!("a/b/{it}").replace('/', "\\")), deflated)),
        ("dot", zip(&renamed(&|path| format!("./{path}")), deflated)),
    ];
    let open = |name| (name, Source::open(&root.join(name)).unwrap());
    let mut sources = Vec::new();
    for (name, bytes) in zips {
        fs::write(root.join(name), bytes).unwrap();
        sources.push(open(name));
    }
    for (name, files) in [("directory", files), ("enclosed directory", &decomposed)] {
        unpack(files, &root.join(name));
        sources.push(open(name));
    }
    sources
}

fn read(source: &mut Source, path: &str) -> Result<Vec<u8>, ImportError> {
    let mut bytes = Vec::new();
    let result = source.read(path)?.read_to_end(&mut bytes);
    result.map(|_| bytes).map_err(|cause| ImportError::reading(path, cause))
}

fn open_error(bytes: &[u8]) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, bytes).unwrap();
    Source::open(file.path()).unwrap_err().to_string()
}

#[test]
fn every_packing_has_the_same_files() {
    let (root, paths) = (tempfile::tempdir().unwrap(), ["a.json", "büro/1.json", "日本/2.json"]);
    for (name, mut source) in packings(&files(&paths), root.path()) {
        assert_eq!(source.paths().collect::<Vec<_>>(), paths, "{name}");
        assert_eq!((source.size("bu\u{308}ro\\1.json"), source.refused()), (Some(7), 0), "{name}");
        for path in paths {
            assert_eq!(read(&mut source, path).unwrap(), b"content", "{name}");
        }
    }
}

#[test]
fn a_single_file_is_its_own_export() {
    let root = tempfile::tempdir().unwrap();
    unpack(&files(&["export.jsonl", "other"]), root.path());
    let mut source = Source::open(&root.path().join("export.jsonl")).unwrap();
    assert_eq!(source.paths().collect::<Vec<_>>(), ["export.jsonl"]);
    assert_eq!(read(&mut source, "export.jsonl").unwrap(), b"content");
    for changed in ["short", "much longer"] {
        fs::write(root.path().join("export.jsonl"), changed).unwrap();
        assert_matches!(read(&mut source, "export.jsonl"), Err(ImportError::Corrupt { .. }));
    }
}

#[test]
fn unsafe_paths_are_refused_and_counted() {
    let (longest, too_long) = ("x".repeat(PATH_BYTES_MAX), "x".repeat(PATH_BYTES_MAX + 1));
    let paths = ["a", &longest, &too_long, "/b", "\\b", "C:\\b", "../b", "c/../../b", "c\\..\\b"];
    let source = Source::from_zip_bytes(&zip(&files(&paths), stored())).unwrap();
    assert_eq!(source.paths().collect::<Vec<_>>(), ["a", &longest]);
    assert_eq!((source.refused(), source.size("../a"), source.size("/a")), (7, None, None));
}

#[test]
fn symbolic_links_stay_inside_the_export() {
    let root = tempfile::tempdir().unwrap();
    unpack(&files(&["secret", "export/a", "export/d/b"]), root.path());
    let secret = root.path().join("secret").display().to_string();
    let links = [
        ("d/in", "../a"),
        ("out", "../secret"),
        ("absolute", &secret),
        ("up", ".."),
        ("loop", "loop"),
    ];
    let bytes = zip(&files(&["a", "d/b"]), stored());
    let mut writer = ZipWriter::new_append(Cursor::new(bytes)).unwrap();
    for (path, target) in links {
        symlink(target, root.path().join("export").join(path)).unwrap();
        writer.add_symlink(path, target, stored()).unwrap();
    }
    let zipped = Source::from_zip_bytes(writer.finish().unwrap().get_ref());
    for mut source in [zipped.unwrap(), Source::open(&root.path().join("export")).unwrap()] {
        assert_eq!(source.paths().collect::<Vec<_>>(), ["a", "d/b", "d/in"]);
        assert_eq!(
            (source.refused(), read(&mut source, "d/in").unwrap()),
            (4, b"content".to_vec())
        );
        assert_matches!(read(&mut source, "up/secret"), Err(ImportError::Read { .. }));
    }
}

#[test]
fn unusable_archives_are_named() {
    let good = zip(&files(&["one", "two"]), stored());
    let patched = |marker: &[u8], edit: &dyn Fn(&mut [u8])| {
        let mut bytes = good.clone();
        patch(&mut bytes, marker, edit);
        bytes
    };
    for (bytes, expected) in [
        (patched(CENTRAL_HEADER, &|header| header[8] |= 1), "is encrypted"),
        (patched(CENTRAL_HEADER, &|header| header[10] = 9), "other than Deflate"),
        (patched(CENTRAL_HEADER, &|header| header[20] = 200), "larger than the archive"),
        (patched(b"two", &|name| name[..3].copy_from_slice(b"one")), "contains one twice"),
        (zip(&files(&["é", "e\u{301}"]), stored()), "contains é twice"),
        (b"\x1f\x8b\x08".to_vec(), "gzip"),
        (b"Rar!\x1a\x07\x01".to_vec(), "RAR"),
        ([&[b'a'; 257][..], b"ustar"].concat(), "a tar archive"),
        (b"HFBACKUP".to_vec(), "a Holdfast backup"),
        (b"<!DOCTYPE html>".to_vec(), "a web page"),
        (Vec::new(), "an empty file"),
    ] {
        let error = open_error(&bytes);
        assert!(error.contains(expected), "{expected}: {error}");
    }
    for length in 2..good.len() {
        let error = Source::from_zip_bytes(&good[..length]).unwrap_err();
        assert_matches!(error, ImportError::Truncated { .. }, "{length}: {error}");
    }
    let mut flipped = Source::from_zip_bytes(&patched(b"content", &|it| it[0] ^= 1)).unwrap();
    assert_matches!(read(&mut flipped, "one"), Err(ImportError::Corrupt { .. }));
}

#[test]
fn the_number_of_entries_is_limited() {
    let (root, three) = (tempfile::tempdir().unwrap(), files(&["a", "b", "c"]));
    unpack(&three, root.path());
    for (limit, fits) in [(2, false), (3, true)] {
        let zipped = Box::new(Cursor::new(zip(&three, stored())));
        assert_eq!(archive::open(zipped, Listing::new("", limit)).is_ok(), fits);
        assert_eq!(disk::list(root.path(), &mut Listing::new("", limit)).is_ok(), fits);
    }
    let error = Listing::new("x.zip", ENTRIES_MAX).check_capacity(ENTRIES_MAX + 1).unwrap_err();
    assert!(error.to_string().starts_with("x.zip has more than 1000000 entries"));
}
