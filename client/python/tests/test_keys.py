"""Replacing, finding and cancelling jobs with Client."""

from typing import Any

import pytest
from broker import Broker
from test_failures import DAY, work
from test_groups import job_ids

import disqo


def lose_reply(monkeypatch: pytest.MonkeyPatch, word: str) -> None:
    """Let a node execute the next command with this word, and break the connection before its reply."""
    run = disqo._connections.node.Node.run
    once = [word]

    def losing(node: Any, commands: Any, *args: Any) -> Any:
        replies = run(node, commands, *args)
        if once and word in commands[0]:
            once.clear()
            raise disqo.Unanswered("the reply is lost") from ConnectionError()
        return replies

    monkeypatch.setattr("disqo._connections.node.Node.run", losing)


def test_replace_find_and_cancel_at_any_node(cluster: list[Broker]) -> None:
    a, b, c = (disqo.Client(node.address, decode_responses=True) for node in cluster)
    first = a.add("q", "1", unique="k", replace=True, delay=2 * DAY)
    assert a.show(first)["ttl"] > 2.9 * DAY
    second = b.add("q", "2", unique="k", replace=True, delay=DAY, max_delay=3600)
    assert second != first and b.show(second)["delay"] <= 3600
    assert [c.find("q", "k"), c.find("q", "other"), c.find("other", "k")] == [second, None, None]
    assert c.cancel_key("q", "k") is True
    assert [a.find("q", "k"), a.cancel_key("q", "k"), a.cancel(second)] == [None, False, False]
    assert b.cancel(a.add("q", "3", replicate=1)) is True


def test_dead_jobs_are_cancelled_and_results_stay(broker: Broker) -> None:
    client = disqo.Client(broker.address)
    done = client.add("q", "x", unique="k", keep=600)
    work(client, "q", lambda job: job.set_result("42"))
    assert [client.find("q", "k"), client.cancel_key("q", "k"), client.cancel(done)] == [None, False, False]
    dead = client.add("q", "y", unique="k")
    broker.run("BURY", dead)
    assert client.find("q", "k") == dead and client.cancel_key("q", "k")
    assert client.wait(done).result == b"42"


def test_cancel_key_follows_a_replacement(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    client = disqo.Client(broker.address)
    client.add("q", "old", unique="k")
    find = disqo._connections.keys.find

    def overtaken(*args: Any) -> list[str]:
        monkeypatch.undo()
        jobs = find(*args)
        client.add("q", "new", unique="k", replace=True)
        return jobs

    monkeypatch.setattr("disqo._connections.keys.find", overtaken)
    assert client.cancel_key("q", "k") and not job_ids(broker, "q")


@pytest.mark.parametrize("options, text", [
    ({"replace": True}, "needs a key"),
    ({"replace": True, "unique": ""}, "needs a key"),
    ({"replace": "k"}, "give the key as unique"),
    ({"unique": "k", "max_delay": 0}, "add replace=True"),
    ({"unique": "k", "replace": True, "unique_for": 5}, "choose one"),
    ({"unique": "k", "replace": True, "max_delay": -0.5}, "from 0"),
])
def test_conflicting_options(options: dict[str, Any], text: str) -> None:
    with pytest.raises(disqo.DisqoError, match=text):
        disqo.Client("127.0.0.1:1").add("q", "x", **options)


def test_errors_say_what_to_do(broker: Broker) -> None:
    client = disqo.Client(broker.address)
    job = client.add("q", "x", unique="k")
    with pytest.raises(ValueError, match="use cancel_key"):
        client.cancel("k")
    with pytest.raises(ValueError, match="a key is"):
        client.cancel_key("q", "")
    with pytest.raises(disqo.AddError, match="RETRY 0"):
        client.add("q", "x", unique="k", replace=True, retry=0)
    assert job_ids(broker, "q") == [job]


def test_lost_replies(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    client = disqo.Client(broker.address)
    lose_reply(monkeypatch, "REPLACE")
    with pytest.raises(disqo.Unanswered):
        client.add("q", "1", unique="k", replace=True)
    lose_reply(monkeypatch, "REPLACE")
    job = client.add("q", "2", unique="k", replace=True, repeat=True)
    assert job_ids(broker, "q") == [job]
    lose_reply(monkeypatch, "DELJOB")
    with pytest.raises(disqo.Unanswered):
        client.cancel(job)


def test_a_silent_node_is_not_taken_for_no_job(cluster: list[Broker]) -> None:
    job = disqo.Client(cluster[2].address).add("q", "x", unique="k", replicate=1, delay=3600)
    client = disqo.Client(cluster[0].address, discover=False)
    with cluster[2].frozen():
        with pytest.raises(disqo.Unanswered):
            client.cancel_key("q", "k")
        with pytest.raises(disqo.Unanswered):
            client.cancel(job)
