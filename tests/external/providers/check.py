"""Signs people in to one node through a real provider, all on loopback, and then removes them there. `run` starts it."""

import atexit
import json
import os
import re
import socket
import sqlite3
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path
from urllib.parse import parse_qs, urlencode, urlsplit


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


NAME, PACKAGES, NODE = sys.argv[1:]
PORT, NODE_PORT = free_port(), free_port()
ORIGIN, NODE_ORIGIN = f"http://127.0.0.1:{PORT}", f"https://127.0.0.1:{NODE_PORT}"
REDIRECT_URI = f"{NODE_ORIGIN}/sso/callback"
CLIENT, SECRET, PASSWORD = "holdfast", "client-secret", "password"
PEOPLE = ["ann", "bob", "cat", "dan"]


class NoRedirect(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *_):
        return None


class Browser:
    """An HTTP client with its own cookies."""

    def __init__(self):
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(), NoRedirect()
        self.opener = urllib.request.build_opener(*handlers)

    def open(self, url, data=None, **options):
        assert url.startswith(f"{ORIGIN}/"), url
        try:
            return self.opener.open(urllib.request.Request(url, data, **options))
        except urllib.error.HTTPError as response:
            assert response.status < 400, (url, response.status, response.read())
            return response

    def api(self, method, path, body=None):
        headers = {"content-type": "application/json"}
        self.open(f"{ORIGIN}/api/{path}", json.dumps(body).encode(), method=method, headers=headers)


def eventually(what, condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.1)


def with_libraries():
    return os.environ | {"LD_LIBRARY_PATH": ":".join(map(str, Path(PACKAGES).glob("usr/lib/*-linux-*")))}


def serve(port, *command, **environment):
    """Starts a server that dies with this process."""
    server = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], env=with_libraries() | environment)
    atexit.register(lambda: (server.kill(), server.wait()))

    def listens():
        assert server.poll() is None, f"{command[0]} has exited"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    eventually(f"{command[0]} listens", listens)
    return server


def key_pair():
    private = subprocess.check_output(["openssl", "genrsa", "2048"], text=True)
    return private, subprocess.check_output(["openssl", "pkey", "-pubout"], input=private, text=True)


def callback(response):
    """Returns the code and the state of a redirect to the client."""
    location = response.headers.get("location", "")
    assert location.startswith(REDIRECT_URI) and "code=" in location, (location, response.read()[-2000:])
    return {name: values[0] for name, values in parse_qs(urlsplit(location).query).items()}


class Glewlwyd:
    settings = f"issuer = '{ORIGIN}/api/oidc'"

    def __init__(self):
        schema = Path(PACKAGES, "usr/share/dbconfig-common/data/glewlwyd/install/sqlite3").read_text()
        sqlite3.connect("db").executescript(schema)
        modules = f"{PACKAGES}/usr/lib/glewlwyd"
        Path("conf").write_text(f"""
            port={PORT}
            bind_address="127.0.0.1"
            external_url="{ORIGIN}"
            login_url="login.html"
            api_prefix="api"
            log_mode="console"
            log_level="WARNING"
            cookie_secure=0
            admin_scope="g_admin"
            profile_scope="g_profile"
            user_module_path="{modules}/user"
            client_module_path="{modules}/client"
            user_auth_scheme_module_path="{modules}/scheme"
            plugin_module_path="{modules}/plugin"
            hash_algorithm="SHA512"
            database={{ type="sqlite3"; path="db"; }}
        """)
        serve(PORT, f"{PACKAGES}/usr/bin/glewlwyd", "--config-file=conf")
        self.admin = Browser()
        api = self.admin.api
        api("POST", "auth/", {"username": "admin", "password": PASSWORD})
        groups = {"multiple": True, "read": True, "write": True, "profile-read": True}
        parameters = {"use-glewlwyd-connection": True, "data-format": {"groups": groups}}
        api("PUT", "mod/user/database", {"module": "database", "name": "database", "order_rank": 0, "parameters": parameters})
        api("PUT", "mod/user/database/reset")
        private, public = key_pair()
        claims = [("groups", "groups"), ("preferred_username", "username")]
        parameters = {
            "iss": f"{ORIGIN}/api/oidc",
            "jwt-type": "rsa",
            "jwt-key-size": "256",
            "key": private,
            "cert": public,
            "jwks-show": True,
            "access-token-duration": 3600,
            "refresh-token-duration": 1209600,
            "code-duration": 600,
            "introspection-revocation-allowed": True,
            "introspection-revocation-allow-target-client": True,
            "auth-type-code-enabled": True,
            "auth-type-refresh-enabled": True,
            "pkce-allowed": True,
            "refresh-token-rolling": True,
            "refresh-token-one-use": "never",
            "allowed-scope": ["openid"],
            "claims": [{"name": name, "user-property": source, "mandatory": True} for name, source in claims],
        }
        api("POST", "mod/plugin/", {"module": "oidc", "name": "oidc", "parameters": parameters})
        client = {
            "client_id": CLIENT,
            "confidential": True,
            "password": SECRET,
            "redirect_uri": [REDIRECT_URI],
            "authorization_type": ["code", "refresh_token"],
            "token_endpoint_auth_method": ["client_secret_basic"],
            "scope": [],
        }
        api("POST", "client/", client)
        for name in PEOPLE:
            api("POST", "user/", self.person(name) | {"password": PASSWORD})

    def person(self, name):
        return {"username": name, "scope": ["openid", "g_profile"], "groups": ["all", "staff"], "enabled": True}

    def authorize(self, name, url):
        browser = Browser()
        browser.api("POST", "auth/", {"username": name, "password": PASSWORD})
        browser.api("PUT", f"auth/grant/{CLIENT}", {"scope": "openid"})
        return callback(browser.open(f"{url}&g_continue"))

    def remove_group(self, name):
        self.admin.api("PUT", f"user/{name}", self.person(name) | {"groups": ["all"]})

    def disable(self, name):
        self.admin.api("PUT", f"user/{name}", self.person(name) | {"enabled": False})

    def delete(self, name):
        self.admin.api("DELETE", f"user/{name}")


class OpenLdap:
    BASE = "dc=example,dc=org"

    def __init__(self):
        self.port = free_port()
        self.url = f"ldap://127.0.0.1:{self.port}"
        Path("directory").mkdir()
        schemas = [f"include {PACKAGES}/etc/ldap/schema/{name}.schema" for name in ("core", "cosine", "inetorgperson")]
        modules = [f"modulepath {PACKAGES}/usr/lib/ldap", "moduleload back_mdb", "moduleload ppolicy"]
        database = ["database mdb", "directory directory", f"suffix {self.BASE}", f"rootdn cn=admin,{self.BASE}"]
        Path("slapd.conf").write_text("\n".join([*schemas, *modules, *database, f"rootpw {PASSWORD}", "overlay ppolicy\n"]))
        self.start()
        self.apply(f"dn: {self.BASE}\nchangetype: add\nobjectClass: domain\ndc: example")

    def start(self):
        self.server = serve(self.port, f"{PACKAGES}/usr/sbin/slapd", "-d", "0", "-f", "slapd.conf", "-h", self.url)

    def stop(self):
        self.server.terminate()
        self.server.wait()

    def apply(self, ldif):
        command = [f"{PACKAGES}/usr/bin/ldapmodify", "-x", "-H", self.url, "-D", f"cn=admin,{self.BASE}", "-w", PASSWORD]
        subprocess.run(command, input=f"{ldif}\n", text=True, check=True, stdout=subprocess.DEVNULL, env=with_libraries())

    def change(self, name, kind, *lines):
        self.apply("\n".join([f"dn: uid={name},{self.BASE}", f"changetype: {kind}", *lines]))

    def replace(self, name, attribute, value):
        self.change(name, "modify", f"replace: {attribute}", f"{attribute}: {value}")


class LemonLdap:
    """Follows the manual's recipe, with OpenLDAP as its user directory."""

    settings = f"issuer = '{ORIGIN}/'\nquirks = 'lemonldap-ng'"

    def __init__(self):
        self.directory = OpenLdap()
        for name in PEOPLE:
            self.add(name)
        here = Path.cwd()
        (here / "sessions").mkdir()
        storage = {"Directory": f"{here}/sessions", "LockDirectory": f"{here}/sessions"}
        private, public = key_pair()
        options = {
            "ClientID": CLIENT,
            "ClientSecret": SECRET,
            "RedirectUris": REDIRECT_URI,
            "IDTokenSignAlg": "RS256",
            "BypassConsent": 1,
            "AllowOffline": 1,
            "UserIDAttr": "entryUUID",
        }
        config = {
            "cfgNum": 1,
            "cfgDate": 1,
            "locationRules": {},
            "key": "only for tests",
            "portal": f"{ORIGIN}/",
            "domain": "127.0.0.1",
            "authentication": "LDAP",
            "userDB": "Same",
            "passwordDB": "Null",
            "ldapServer": self.directory.url,
            "ldapBase": OpenLdap.BASE,
            "LDAPFilter": "(&(uid=$user)(objectClass=inetOrgPerson)(!(pwdAccountLockedTime=*)))",
            "ldapExportedVars": {"uid": "uid", "teams": "ou", "entryUUID": "entryUUID"},
            "whatToTrace": "uid",
            "globalStorageOptions": storage,
            "persistentStorageOptions": storage,
            "localSessionStorage": "",
            "issuerDBOpenIDConnectActivation": 1,
            "oidcServicePrivateKeySig": private,
            "oidcServicePublicKeySig": public,
            "oidcServiceKeyIdSig": "key",
            "oidcServiceIgnoreScopeForClaims": 1,
            "oidcRPMetaDataOptions": {CLIENT: {f"oidcRPMetaDataOptions{name}": it for name, it in options.items()}},
            "oidcRPMetaDataExportedVars": {CLIENT: {"preferred_username": "uid", "groups": "teams"}},
        }
        Path("lmConf-1.json").write_text(json.dumps(config))
        portal = f"{PACKAGES}/usr/share/lemonldap-ng/portal"
        Path("ini").write_text(
            "[all]\nlogLevel=warn\nlogger=Lemonldap::NG::Common::Logger::Std\n"
            f"[configuration]\ntype=File\ndirName={here}\n"
            f"[portal]\nstaticPrefix=/static\ntemplateDir={portal}/templates\nlanguages=en\n"
        )
        modules = [f"{PACKAGES}/usr/share/perl5", *map(str, Path(PACKAGES).glob("usr/lib/*/perl5/*"))]
        command = [f"{PACKAGES}/usr/bin/plackup", "-E", "deployment", "--listen", f"127.0.0.1:{PORT}"]
        command.append(f"{portal}/htdocs/index.psgi")
        serve(PORT, *command, PERL5LIB=":".join(modules), LLNG_DEFAULTCONFFILE=f"{here}/ini")

    def authorize(self, name, url):
        browser = Browser()
        page = browser.open(url).read().decode()
        form = dict(re.findall(r'type="hidden"[^>]* name="(\w+)"[^>]* value="([^"]*)"', page))
        return callback(browser.open(url, urlencode(form | {"user": name, "password": PASSWORD}).encode()))

    def add(self, name):
        names = [f"{attribute}: {name}" for attribute in ("uid", "cn", "sn")]
        rest = ["objectClass: inetOrgPerson", "ou: all", "ou: staff", f"userPassword: {PASSWORD}"]
        self.directory.change(name, "add", *names, *rest)

    def remove_group(self, name):
        self.directory.replace(name, "ou", "all")

    def disable(self, name):
        self.directory.replace(name, "pwdAccountLockedTime", "000001010000Z")

    def delete(self, name):
        self.directory.change(name, "delete")


class Node:
    def __init__(self, provider):
        self.provider, self.server = provider, None
        init = [NODE, "init", "--dir", "team", "--nodes", f"127.0.0.1:{NODE_PORT - 1}"]
        subprocess.run(init, check=True, stdout=subprocess.DEVNULL)
        with open("team/node-1/node.toml", "a") as config:
            config.write(
                f"\n[sso]\n{provider.settings}\nclient_id = '{CLIENT}'\nclient_secret_file = 'secret'\n"
                "required_group = 'staff'\nrecheck = '2s'\n[log]\nlevel = 'error'\n"
            )
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile="team/ca/ca.pem"))
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls)
        self.restart(SECRET)
        invite = Path("team/owner-token").read_text().strip()
        owner = {"name": "owner", "password": "correct horse battery", "invite": invite}
        self.owner = self.call("POST /v1/register", body=owner)["token"]
        self.call("PATCH /v1/admin/settings", self.owner, {"sso_signup": True})

    def restart(self, secret):
        if self.server:
            self.server.terminate()
            self.server.wait()
        Path("team/node-1/secret").write_text(secret)
        self.server = serve(NODE_PORT, NODE, "--config", "team/node-1/node.toml")
        eventually("the node is ready", lambda: "error" not in self.call("GET /v1/setup"))

    def call(self, line, token=None, body=None):
        method, path = line.split()
        headers = {"content-type": "application/json"} | ({"authorization": f"Bearer {token}"} if token else {})
        data = None if body is None else json.dumps(body).encode()
        try:
            return json.load(self.opener.open(urllib.request.Request(NODE_ORIGIN + path, data, headers, method=method)))
        except urllib.error.HTTPError as response:
            return json.load(response)

    def sign_in(self, name, username=None):
        started = self.call("POST /v1/sso/start", body={})
        assert "url" in started, started
        query = self.provider.authorize(name, started["url"])
        body = {"ticket": started["ticket"], "code": query["code"], "state": query["state"]}
        session = self.call("POST /v1/sso/finish", body=body)
        assert session.get("user", {}).get("name") == (username or name), session
        return session["token"]

    def status(self):
        return self.call("GET /v1/admin/sso", self.owner)


def check(provider):
    node = Node(provider)
    sessions = {name: node.sign_in(name) for name in PEOPLE}

    def expect(step, names, error=None):
        """Waits until exactly `names` have access, and checks that this lasts through further rechecks."""

        def holds():
            status = node.status()
            has_error = error in status.get("error", "") if error else "error" not in status
            return has_error and status.get("checked") == len(names)

        try:
            eventually(step, holds)
            time.sleep(4)
            eventually(step, holds)
        finally:
            print(f"{NAME}: {step}: {node.status()}", flush=True)
        assert [name for name in PEOPLE if "error" not in node.call("GET /v1/me", sessions[name])] == names

    expect("everyone is checked", PEOPLE)
    node.restart("wrong")
    expect("the client secret is wrong", PEOPLE, "client")
    node.restart(SECRET)
    if isinstance(provider, LemonLdap):
        provider.directory.stop()
        expect("the user directory is down", PEOPLE, "invalid_grant")
        provider.directory.start()
    provider.remove_group("bob")
    expect("bob has left the group", ["ann", "cat", "dan"])
    provider.delete("cat")
    expect("cat is deleted", ["ann", "dan"])
    provider.disable("dan")
    if isinstance(provider, Glewlwyd):
        expect("dan is disabled, but his refresh token still works", ["ann", "dan"])
    else:
        expect("dan is locked", ["ann"])
        provider.add("cat")
        node.sign_in("cat", "cat-2")
        print(f"{NAME}: a newcomer with cat's uid gets a new account")


directory = tempfile.TemporaryDirectory()
os.chdir(directory.name)
check({"glewlwyd": Glewlwyd, "lemonldap-ng": LemonLdap}[NAME]())
