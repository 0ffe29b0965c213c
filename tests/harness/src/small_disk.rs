//! A small journaled ext4 file system on a loop device, for disk-full tests.
//!
//! Invariant: it is unmounted on drop, even if the test fails. A process that still has it open keeps it and the
//! loop device alive until it exits.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Write},
    path::PathBuf,
    process::{Command, Stdio},
};

use rustix::fs::{FallocateFlags, fallocate, statvfs};
use tempfile::TempDir;

use crate::prerequisites::{Missing, program, require};

/// The end of a ballast that is written in small steps, so that the free space ends at the requested amount.
const WRITTEN_BYTES: u64 = 1 << 20;

/// A mounted scratch file system.
#[derive(Debug)]
pub struct SmallDisk {
    dir: TempDir,
}

impl SmallDisk {
    /// Mounts a file system of this size.
    ///
    /// # Panics
    /// When the image cannot be created or mounted.
    #[must_use]
    pub fn mount(bytes: u64) -> Self {
        require(Self::mounted(bytes))
    }

    /// Like [`SmallDisk::mount`], on a device with logical sectors of 4,096 bytes.
    ///
    /// # Panics
    /// When the image cannot be created or mounted.
    #[must_use]
    pub fn mount_4kn(bytes: u64) -> Self {
        require(Self::mounted_4kn(bytes))
    }

    fn mounted_4kn(bytes: u64) -> Result<Self, Missing> {
        let (losetup, mount) = (program("losetup", "mount")?, program("mount", "mount")?);
        let denied = || Missing::privilege("mounting is not permitted");
        let disk = Self::formatted(bytes, &["-b", "4096"])?;
        let mut attach = Command::new(&losetup);
        attach.args(["--find", "--show", "--sector-size", "4096"]).arg(disk.image());
        let attached = attach.output().ok().filter(|output| output.status.success());
        let device = String::from_utf8(attached.ok_or_else(denied)?.stdout).expect("a path");
        let is_mounted = succeeds(Command::new(mount).arg(device.trim()).arg(disk.path()));
        // The kernel defers this until the file system is unmounted.
        succeeds(Command::new(losetup).args(["--detach", device.trim()]));
        is_mounted.then_some(disk).ok_or_else(denied)
    }

    fn formatted(bytes: u64, options: &[&str]) -> Result<Self, Missing> {
        let mkfs = program("mkfs.ext4", "e2fsprogs")?;
        let dir = tempfile::tempdir().expect("a directory");
        let disk = Self { dir };
        let image = disk.image();
        File::create(&image).and_then(|file| file.set_len(bytes)).expect("a file");
        fs::create_dir(disk.path()).expect("a directory");
        // Reserve no blocks for root, so that the disk is also full for tests that run as root.
        let made = succeeds(
            Command::new(mkfs).args(["-q", "-F", "-j", "-m", "0"]).args(options).arg(&image),
        );
        made.then_some(disk).ok_or_else(|| Missing::privilege("mounting is not permitted"))
    }

    fn mounted(bytes: u64) -> Result<Self, Missing> {
        let mount = program("mount", "mount")?;
        let disk = Self::formatted(bytes, &[])?;
        let image = disk.image();
        let mounted =
            || succeeds(Command::new(&mount).args(["-o", "loop"]).arg(&image).arg(disk.path()));
        // Retry, because concurrent tests may race for the same loop device.
        let is_mounted = (0..5).any(|_| mounted());
        is_mounted.then_some(disk).ok_or_else(|| Missing::privilege("mounting is not permitted"))
    }

    /// Returns the mount point.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.dir.path().join("disk")
    }

    /// Returns the image file. Writing to it changes the disk's contents without going through the mounted file
    /// system's cache.
    #[must_use]
    pub fn image(&self) -> PathBuf {
        self.dir.path().join("image")
    }

    /// Returns the free space in bytes.
    ///
    /// # Panics
    /// When `statvfs` fails.
    #[must_use]
    pub fn free_bytes(&self) -> u64 {
        let found = statvfs(self.path()).expect("it is mounted");
        found.f_bavail * found.f_frsize
    }

    /// Grows a ballast file until only `free_bytes` are free.
    ///
    /// # Panics
    /// When a write fails with any error other than a full disk.
    pub fn fill_up_to(&self, free_bytes: u64) {
        let mut ballast =
            File::options().append(true).create(true).open(self.ballast()).expect("a ballast");
        // Writing gigabytes through a loop device takes longer than a test may wait, so the bulk is only allocated.
        let bulk = self.free_bytes().saturating_sub(free_bytes + WRITTEN_BYTES);
        if bulk > 0 {
            let end = ballast.metadata().expect("a ballast").len();
            let allocated = fallocate(&ballast, FallocateFlags::empty(), end, bulk);
            unless_full(allocated.map_err(Into::into));
        }
        let chunk = vec![1; 1 << 16];
        let mut is_synced = false;
        loop {
            let left = self.free_bytes().saturating_sub(free_bytes);
            let size = chunk.len().min(usize::try_from(left).expect("a small disk"));
            if unless_full(ballast.write(&chunk[..size])) > 0 {
                is_synced = false;
            } else if is_synced {
                return;
            } else {
                // Unsynced data reserves more space than it finally uses, so sync and then try to fill the space
                // that this frees.
                unless_full(ballast.sync_all());
                is_synced = true;
            }
        }
    }

    /// Deletes the ballast file, which frees its space.
    ///
    /// # Panics
    /// When the file cannot be deleted.
    pub fn remove_ballast(&self) {
        match fs::remove_file(self.ballast()) {
            Err(error) if error.kind() != ErrorKind::NotFound => panic!("the ballast: {error}"),
            Ok(()) | Err(_) => {}
        }
    }

    fn ballast(&self) -> PathBuf {
        self.path().join("ballast")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Unmount lazily, because processes may still have files open. The kernel releases the disk when the last
        // of them exits.
        succeeds(Command::new("umount").arg("--lazy").arg(self.path()));
    }
}

/// Unwraps a result, treating `ENOSPC` as the default value.
fn unless_full<T: Default>(result: io::Result<T>) -> T {
    match result {
        Err(error) if error.kind() == ErrorKind::StorageFull => T::default(),
        result => result.expect("the ballast"),
    }
}

fn succeeds(command: &mut Command) -> bool {
    let quiet = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    quiet.status().is_ok_and(|status| status.success())
}
