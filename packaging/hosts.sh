# shellcheck shell=bash
# Runs the script that sources this file again, on a workstation with four empty hosts and Pebble as the certificate
# authority. Each host has its own systemd and network namespace. The network is private, and has no route to any other.
#
# The script's arguments become `package` and `file`. The working directory of host N is ./hostN.
set -euo pipefail
here="$(dirname "$(realpath "$0")")"

fail() {
  echo "$*" >&2
  exit 1
}

# Runs a command until it succeeds, at most 60 times.
retry() {
  for _ in {1..60}; do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 0.5
  done
  "$@"
}

if [[ ${1-} != --workstation ]]; then
  package="$(realpath "${1:?the first argument is the package}")"
  [[ $EUID == 0 ]] || fail "only root can create the hosts"
  work="$(mktemp -d)"
  # Each systemd needs a control group of its own.
  groups="$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)/holdfast-try-hosts-$$"
  trap 'find "$groups" -depth -type d -delete; rm -rf "$work"' EXIT
  mkdir "$groups"
  # Every process in the new namespaces ends with their first one.
  unshare --mount --net --pid --fork --kill-child --mount-proc \
    "$0" --workstation "$work" "$groups" "$package" "${2:+$(realpath -m "$2")}"
  exit
fi

work=$2 groups=$3 package=$4 file=$5
cd "$work"
export HOME="$work" PATH="$work/root/usr/bin:/usr/sbin:/sbin:$PATH"
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY all_proxy
ip link set lo up
ip link add bridge type bridge
ip address add 10.77.0.100/24 dev bridge
ip link set bridge up
{
  echo "127.0.0.1 localhost $HOSTNAME"
  echo "10.77.0.100 acme.example.org"
  echo "10.77.0.4 chat4.example.org"
  for id in 1 2 3; do printf '10.77.0.%s %s.example.org\n' "$id" "chat$id" "$id" chat; done
} >hosts
mount --bind hosts /etc/hosts

pids=()
# Runs a command as root on a host.
on() {
  nsenter --target "${pids[$1]}" --all --wdns=/run/trial env PATH=/usr/sbin:/sbin:/usr/bin:/bin "${@:2}"
}

boot() {
  rm -f "host$1/ended"
  local group
  group=$(mktemp -d "$groups/$1-XXXX")
  chmod 755 "$group"
  (
    echo 0 >"$group/cgroup.procs"
    exec nsenter --net="net$1" unshare --mount --pid --fork --uts --ipc --cgroup "$here/try-service" --boot "$work/host$1"
  ) >"host$1/boot" 2>&1 </dev/null &
  disown
  retry test -f "host$1/ended" || fail "host $1 does not boot: $(cat "host$1/boot")"
  pids[$1]="$(pgrep --parent $!)"
}

power_off() {
  kill -KILL "${pids[$1]}"
  retry test ! -e "/proc/${pids[$1]}"
}

reboot_host() {
  # The shutdown may end this command too.
  on "$1" systemctl start --no-block reboot.target || true
  retry test ! -e "/proc/${pids[$1]}"
  boot "$1"
}

# Boots a host that is off, with an empty disk.
create_host() {
  if [[ -d host$1 ]]; then umount "host$1/layer" && rm -r "host$1"; fi
  mkdir -p "host$1/layer"
  mount -t tmpfs tmpfs "host$1/layer"
  # The host runs this file when it has booted.
  install /bin/true "host$1/try-service"
  boot "$1"
  on "$1" tee /etc/hosts <hosts >/dev/null
}

for id in 1 2 3 4; do
  touch "net$id"
  unshare --net="net$id" ip link add eth0 type veth peer name "host$id" netns $$
  ip link set "host$id" master bridge up
  nsenter --net="net$id" sh -ec "ip address add 10.77.0.$id/24 dev eth0; ip link set eth0 up"
  create_host "$id"
done

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout pebble.key -out pebble.pem \
  -subj /CN=pebble -addext subjectAltName=DNS:acme.example.org -addext basicConstraints=CA:FALSE 2>/dev/null
echo '{"pebble": {"listenAddress": "10.77.0.100:14000", "managementListenAddress": "10.77.0.100:15000",
  "certificate": "pebble.pem", "privateKey": "pebble.key", "tlsPort": 443, "certificateValidityPeriod": 7776000}}' \
  >pebble.json
pebble-challtestsrv -dns01 127.0.0.1:8053 -management 127.0.0.1:8055 -http01 "" -https01 "" -tlsalpn01 "" \
  -defaultIPv4 "" -defaultIPv6 "" >dns.log 2>&1 &
PEBBLE_VA_NOSLEEP=1 pebble -config pebble.json -dnsserver 127.0.0.1:8053 >pebble.log 2>&1 &

# Points the public name at these hosts, for Pebble.
set_dns() {
  local id
  retry curl --fail http://127.0.0.1:8055/clear-a --data '{"host": "chat.example.org."}'
  for id in "$@"; do
    retry curl --fail http://127.0.0.1:8055/add-a --data '{"host": "chat.example.org.", "addresses": ["10.77.0.'"$id"'"]}'
  done
}

# Waits until a host is ready, and serves the public name with a certificate from Pebble.
await_certificate() {
  retry curl --fail --no-progress-meter --cacert root.pem --resolve "chat.example.org:443:10.77.0.$1" https://chat.example.org/readyz ||
    fail "host $1 has no certificate: $(on "$1" journalctl -u holdfast -n 20; tail pebble.log)"
}

set_dns 1
retry curl --fail --cacert pebble.pem --output root.pem https://acme.example.org:15000/roots/0
export file
dpkg-deb --extract "$package" root
