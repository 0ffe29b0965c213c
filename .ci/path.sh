# shellcheck shell=bash
# Sets `target`, and puts the programs that .ci/tools installs there on PATH.
target="${CARGO_TARGET_DIR:-target}"
mkdir -p "$target"
tools=$(realpath "$target")
# The tests run the first `python3` on PATH.
PATH="$tools/python/bin:$tools/nodejs/bin:$PATH:/usr/sbin:$tools/proxies/usr/sbin:$tools/proxies/usr/bin:$tools/alertmanager/usr/bin:$tools/deny/bin:$tools/mailpit/bin:$tools/seaweedfs/bin"
