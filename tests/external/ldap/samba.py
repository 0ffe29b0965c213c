"""Runs a Samba domain controller for example.org. Usage: samba.py DIRECTORY CACHE ADMIN_PASSWORD

Samba's ports are fixed, so it gets its own network namespace. This script prints two ports on the caller's loopback
interface once Samba listens, and forwards them to LDAP and LDAPS. Run it as the first process of a PID namespace, so
that Samba ends with it.
"""

import contextlib
import ctypes
import datetime
import fcntl
import pathlib
import shutil
import socket
import subprocess
import sys
import threading
import time

CLONE_NEWNET = 0x40000000
START_SECONDS_MAX = 120


def provision(directory, cache, password):
    """Copies a domain from the cache. Provisioning is slow, but passwords expire, so it happens once a day."""
    template = cache / datetime.date.today().isoformat()
    cache.mkdir(parents=True, exist_ok=True)
    with open(cache.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (template / "complete").exists():
            shutil.rmtree(cache)
            template.mkdir(parents=True)
            (template / "etc").mkdir()
            (template / "etc/smb.conf").touch()
            command = ["samba-tool", "domain", "provision", f"--targetdir={template}", "--dns-backend=NONE"]
            command += [f"--configfile={template}/etc/smb.conf", "--option=server services=ldap"]
            command += ["--realm=EXAMPLE.ORG", "--domain=EXAMPLE", "--host-name=dc1", f"--adminpass={password}"]
            subprocess.run(command, check=True, stdout=sys.stderr)
            (template / "complete").touch()
        subprocess.run(["cp", "-a", f"{template}/.", directory], check=True)
    config = directory / "etc/smb.conf"
    paths = "".join(f"{key} = {directory}/run\n" for key in ["pid directory", "ncalrpc dir", "winbindd socket directory"])
    paths += f"log file = {directory}/log\n"
    config.write_text(config.read_text().replace(str(template), str(directory)).replace("[global]\n", "[global]\n" + paths))
    return config


def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def forward(listener, port):
    while True:
        client, _ = listener.accept()
        server = socket.create_connection(("127.0.0.1", port))
        for pair in [(client, server), (server, client)]:
            threading.Thread(target=copy, args=pair, daemon=True).start()


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def main():
    # A socket stays in the namespace in which it was created.
    listeners = {port: socket.create_server(("127.0.0.1", 0)) for port in [389, 636]}
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        sys.exit("cannot create a network namespace: run the tests as root")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    config = provision(pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]), sys.argv[3])
    command = ["samba", "--foreground", "--no-process-group", "--debug-stdout", "--model=single", f"--configfile={config}"]
    samba = subprocess.Popen(command, stdout=sys.stderr)
    deadline = time.monotonic() + START_SECONDS_MAX
    while not all(map(is_listening, listeners)):
        if samba.poll() is not None or time.monotonic() > deadline:
            sys.exit("Samba has not started")
        time.sleep(0.1)
    for port, listener in listeners.items():
        threading.Thread(target=forward, args=(listener, port), daemon=True).start()
    print(*(listener.getsockname()[1] for listener in listeners.values()), flush=True)
    sys.exit(samba.wait())


main()
