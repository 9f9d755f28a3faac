"""Pushes with redis-py's Sentinel; see script in failover_test.go."""
import sys

from redis import RedisError
from redis.sentinel import Sentinel

sentinels = [(host, int(port)) for host, port in (a.split(":") for a in sys.argv[1:])]
master = Sentinel(sentinels).master_for("mymaster")
for line in sys.stdin:
    element, name = line.split()
    try:
        master.rpush(name, element)
        print("ok", flush=True)
    except RedisError as e:
        print(repr(e), flush=True)
