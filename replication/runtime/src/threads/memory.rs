//! The memory that Linux and this process's control groups still allow. It is unknown on other systems.

use std::{fs, path::Path};

use crate::check::Memory;

/// The memory of the real host.
#[derive(Debug)]
pub struct HostMemory;

impl Memory for HostMemory {
    fn available(&self) -> Option<u64> {
        available(&|path| fs::read_to_string(path).ok())
    }
}

impl HostMemory {
    /// The bytes that this process can allocate before the kernel throttles it, if `memory.high` is set.
    #[must_use]
    pub fn unthrottled(&self) -> Option<u64> {
        unthrottled(&|path| fs::read_to_string(path).ok())
    }
}

/// The mount point, the files with the limit and the usage, and the keys of the page cache in `memory.stat`.
type Layout = (&'static str, [&'static str; 2], [&'static str; 2]);

const CGROUP_V1: Layout = (
    "/sys/fs/cgroup/memory",
    ["memory.limit_in_bytes", "memory.usage_in_bytes"],
    ["total_active_file", "total_inactive_file"],
);
const CGROUP_V2: Layout =
    ("/sys/fs/cgroup", ["memory.max", "memory.current"], ["active_file", "inactive_file"]);

fn available(read: &dyn Fn(&Path) -> Option<String>) -> Option<u64> {
    let host_kib = read("/proc/meminfo".as_ref()).and_then(|text| value(&text, "MemAvailable:"));
    let in_groups = left_in_groups(read, Some(CGROUP_V1), CGROUP_V2);
    host_kib.map(|kib| kib << 10).into_iter().chain(in_groups).min()
}

fn unthrottled(read: &dyn Fn(&Path) -> Option<String>) -> Option<u64> {
    let (root, [_, usage], cache_keys) = CGROUP_V2;
    left_in_groups(read, None, (root, ["memory.high", usage], cache_keys))
}

/// The least memory that is left below the limit of any of this process's control groups.
fn left_in_groups(
    read: &dyn Fn(&Path) -> Option<String>,
    v1: Option<Layout>,
    v2: Layout,
) -> Option<u64> {
    let mut limits = Vec::new();
    for line in read("/proc/self/cgroup".as_ref()).unwrap_or_default().lines() {
        let (layout, group) = match Vec::from_iter(line.splitn(3, ':'))[..] {
            [_, "", group] => (Some(v2), group),
            [_, controllers, group] if controllers.split(',').any(|it| it == "memory") => {
                (v1, group)
            }
            _ => continue,
        };
        let Some((root, files, cache_keys)) = layout else { continue };
        // Every enclosing group can have a limit. In a container, only the outermost may be visible.
        limits.extend(Path::new(group.trim_start_matches('/')).ancestors().filter_map(|group| {
            let read = |name| read(&Path::new(root).join(group).join(name));
            let [limit, usage] = files.map(|name| read(name)?.trim().parse::<u64>().ok());
            let (limit, stat) = (limit?, read("memory.stat")?);
            // The kernel gives up the page cache before it kills a process.
            let cache = cache_keys.iter().filter_map(|key| value(&stat, key)).sum();
            Some(limit.saturating_sub(usage?.saturating_sub(cache)))
        }));
    }
    limits.into_iter().min()
}

/// The number that follows the word `key`.
fn value(text: &str, key: &str) -> Option<u64> {
    text.split_whitespace().skip_while(|word| *word != key).nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_limit_counts_and_the_page_cache_is_free() {
        let in_groups = |groups| {
            let files = [
                ("/proc/meminfo", "MemFree: 1 kB\nMemAvailable:    2 kB\n"),
                ("/proc/self/cgroup", groups),
                ("/sys/fs/cgroup/a/b/memory.max", "max\n"),
                ("/sys/fs/cgroup/a/memory.max", "1000\n"),
                ("/sys/fs/cgroup/a/memory.high", "800\n"),
                ("/sys/fs/cgroup/a/memory.current", "990\n"),
                ("/sys/fs/cgroup/a/memory.stat", "anon 690\ninactive_file 100\nactive_file 200\n"),
                ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "500\n"),
                ("/sys/fs/cgroup/memory/memory.usage_in_bytes", "400\n"),
                ("/sys/fs/cgroup/memory/memory.stat", "total_inactive_file 7\n"),
            ];
            let read =
                |path: &Path| Some(files.iter().find(|it| path == Path::new(it.0))?.1.to_owned());
            (available(&read), unthrottled(&read))
        };
        assert_eq!(in_groups("0::/\n"), (Some(2_048), None));
        assert_eq!(in_groups("0::/a/b\n"), (Some(310), Some(110)));
        assert_eq!(in_groups("3:cpu:/a\n2:memory:/docker/1f\n"), (Some(107), None));
        assert_eq!(available(&|_| None), None);
    }
}
