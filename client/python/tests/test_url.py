"""The broker's URL, in the client and in Celery."""

import subprocess
import sys
import traceback
import uuid
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

import pytest
import redis
from broker import Broker, free_port, join, until
from kombu import Connection
from test_celery import App

import disqo
from disqo.celery import broker_url

PASSWORD = "p@ss,w/o?r#d%41+:;é"
LOGIN = f"shop%40eu:{quote(PASSWORD, safe='+:')}@"


class SecureBroker(Broker):
    """A node that can switch to TLS and logins. joincluster knows neither, so that happens after the join."""

    _login: dict[str, Any] = {}

    def secure(self, certificate: str, key: str) -> None:
        self.stop()
        self._command += ["--tls-port", str(self.port), "--tls-cert-file", certificate, "--tls-key-file", key,
                          "--requirepass", "admin"]
        self._login = {"host": "127.0.0.1", "password": "admin", "ssl": True, "ssl_ca_certs": certificate}
        self.start()
        self.run("ACL", "SETUSER", "shop@eu", "on", f">{PASSWORD}", "~shop:*", "&shop:*", "+@produce", "+@consume",
                 "+show")
        self.run("ACL", "SETUSER", "guest", "on", "nopass", "+@produce", "~guest")

    def run(self, *command: Any) -> Any:
        with redis.Redis(port=self.port, socket_timeout=30, **self._login) as r:
            return r.execute_command(*command)


class Secured(NamedTuple):
    nodes: list[SecureBroker]
    ca: str

    def url(self, login: str = LOGIN, rest: str = "?") -> str:
        """Return a URL that names a node that is down, and the first one of the cluster."""
        return f"disqos://{login}127.0.0.1:{free_port()},{self.nodes[0].address}{rest}ssl_ca_certs={self.ca}"


@pytest.fixture(scope="module")
def secured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secured]:
    """Three nodes that accept only TLS."""
    folder = tmp_path_factory.mktemp("secured")
    key = str(folder / "key.pem")
    certificate = str(folder / "ca.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                   check=True, capture_output=True)
    name = uuid.uuid4().hex
    nodes = [SecureBroker(folder / str(i), name) for i in range(3)]
    try:
        join(*(node.start() for node in nodes))
        for node in nodes:
            node.secure(certificate, key)
        until(lambda: all([row[3] for row in node.run("HELLO")[2:]] == [b"1"] * 3 for node in nodes), "all nodes meet")
        yield Secured(nodes, certificate)
    finally:
        for node in nodes:
            node.stop()


def addresses(client: disqo.Client) -> list[str]:
    return [node.address for node in client._nodes._list]


def test_tls_login_and_discovery(secured: Secured, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("DISQO_URL", f" {secured.url()}\n")
    with disqo.Client.from_env() as client:
        assert client.show(client.add("shop:mail", "x"))
        assert len([answer for answer in client._everywhere([("PING",)]) if answer]) == 3
        with pytest.raises(disqo.AddError, match="no permissions"):
            client.add("other", "x")
    assert disqo.Client(secured.url(":admin@")).add("other", "x")
    assert disqo.Client(secured.url("guest@")).add("guest", "x")
    with pytest.raises(disqo.Unreachable, match="certificate verify failed"):
        disqo.Client(f"disqos://{LOGIN}{secured.nodes[0].address}").execute("PING")


def test_an_option_overrides_the_url(secured: Secured) -> None:
    assert disqo.Client(secured.url("shop%40eu:old@"), password=PASSWORD).execute("PING")
    assert disqo.Client(secured.url(), password=None, username="", ssl=None).execute("PING")
    assert disqo.Client(f"disqos://{LOGIN}{secured.nodes[0].address}?ssl_ca_certs=/none",
                        ssl_ca_certs=secured.ca).execute("PING")
    url = "disqo://127.0.0.1?spread=true&discover=false"
    for options, spread, discover in ({}, True, False), ({"spread": False, "discover": True}, False, True):
        nodes = disqo.Client(url, **options)._nodes
        assert (bool(nodes._ranks), nodes._discover) == (spread, discover)


@pytest.mark.parametrize("url, nodes", [
    ("disqo://a/", ["a:7711"]), ("a:1, b,", ["a:1", "b:7711"]), ("DISQO://[::1]:1,[::1]", ["::1:1", "::1:7711"]),
    ("disqos://u:p@a:1?spread=,disqos://u:p@b:2,disqos://c:", ["a:1", "b:2", "c:7711"]), ("", ["127.0.0.1:7711"]),
])
def test_nodes_of_a_url(url: str, nodes: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("DISQO_URL", url)
    assert addresses(disqo.Client(url)) == addresses(disqo.Client.from_env()) == nodes
    assert addresses(Connection(broker_url()).transport.disqo) == nodes
    assert addresses(disqo.Client()) == ["127.0.0.1:7711"]


BAD = {
    "redis://:s3cret@a": "must begin with disqo", "disqo://:s3cret@": "not host:port", ",": "names no node",
    "disqo://:s3cret@a:65536": "not host:port", "disqo://::1": "brackets", "disqo://[a]": "brackets",
    "disqo://u:s3cret/x@a": "percent-encode", "disqo://u:1/s3cret@a": "path", "disqo://u:1#s3cret@a": "percent-encode",
    "disqo://u:1?s3cret@a": "percent-encode", "disqo://u:1?s3cret=x@a": "unknown option:",
    "disqo://u:1,s3cret@a": "different logins", "disqo://:s3cret%@a": "%25", "disqo://:s3cret%ff@a": "UTF-8",
    "disqo://a,disqos://b": "mixes", "disqo://a?password=s3cret": "unknown option 'password'",
    "disqo://a?spread=1": "spread=true or", "disqo://a?spread=true,b?spread=false": "two different values",
    "disqo://a?ssl_ca_certs=ca.pem": "disqos://", "disqos://a?ssl_ca_certs=/none": "PEM file: /none",
    "disqos://a?ssl_ca_certs=/dev/null": "PEM file",
}


@pytest.mark.parametrize("read", [disqo.Client, broker_url])
def test_a_bad_url_gets_advice_without_its_password(read: Any) -> None:
    for url, advice in BAD.items():
        with pytest.raises(ValueError, match=advice) as error:
            read(url)
        assert isinstance(error.value, disqo.DisqoError)
        assert "s3cret" not in "".join(traceback.format_exception(error.type, error.value, None))


def test_only_celery_takes_its_own_forms() -> None:
    for url, advice in ("disqo://a;disqo://b", "use a comma"), ("disqo://a/shop", "has a path"):
        with pytest.raises(ValueError, match=advice):
            disqo.Client(url)
    own = "disqos://u:p%3B@a:1/shop?ssl_check_hostname=false;disqos://u:p%3B@b:2/shop?ssl_check_hostname=false"
    assert broker_url(own) == broker_url("disqos://u:p;@a:1,b:2/shop?ssl_check_hostname=false") == own
    assert Connection("disqo://u:a,b@a:1/x,y?heartbeat=5").info()["virtual_host"] == "x,y"
    assert Connection("amqp://u:p@a:1/x").as_uri() == "amqp://u:**@a:1/x"


@pytest.mark.parametrize("form", [str, broker_url])
def test_kombu_keeps_all_of_the_url(form: Any) -> None:
    url = form("disqo://u:s3cret@a:1,b:2/shop?spread=true&discover=false")
    connection = Connection(url)
    assert connection.as_uri() == "disqo://u:**@a:1/shop"
    switched = Connection(url)
    switched.maybe_switch_next()
    for transport in connection.transport, connection.clone().transport, switched.clone().transport:
        assert (transport.spread, transport.disqo._nodes._discover, transport.prefix) == (True, False, "shop:")
        assert sorted(addresses(transport.disqo)) == ["a:1", "b:2"]
    assert not Connection(url, transport_options={"spread": False}).transport.spread


def test_kombu_reads_the_url_that_makes_it_load_the_transport() -> None:
    program = "import disqo.kombu_plugin, kombu; assert kombu.Connection('disqo://a,b?spread=true').transport.spread"
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize("form", [str, broker_url])
def test_celery_runs_a_task(secured: Secured, form: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("BROKER", form(secured.url(rest="/shop?spread=true&")))
    monkeypatch.setenv("NOTES", str(tmp_path / "notes"))
    with ExitStack() as workers:
        app = App(secured.nodes[0], tmp_path, workers)
        app.work()
        assert app.tasks.add.delay(1, 2).get(timeout=90) == 3
    assert "p%40ss" not in (tmp_path / "w.log").read_text()
