"""redis-py: see doc.go for what a client program does."""
import sys
import time

import redis
import redis.cluster
import redis.sentinel


def connect(mode, addresses):
    pairs = [(host, int(port)) for host, port in (a.rsplit(":", 1) for a in addresses)]
    if mode == "sentinel":
        return redis.sentinel.Sentinel(pairs).master_for("redoubt")
    if mode == "cluster":
        # After ten MOVED, 4.3 asks for the nodes again, keeps their old roles, and finds no primary.
        options = {"reinitialize_steps": 0} if redis.__version__ < "5" else {}
        return redis.cluster.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(*p) for p in pairs], **options)
    return redis.Redis(*pairs[0])


def send(client, line):
    how, _, texts = line.partition(":")
    commands = [text.split() for text in texts.split(",")]
    if how == "command":
        client.execute_command(*commands[0])
        return
    pipeline = client.pipeline(transaction=how == "transaction")
    for words in commands:
        pipeline.execute_command(*words)
    pipeline.execute()


if sys.argv[1] == "version":
    print("redis-py", redis.__version__)
    sys.exit()

if sys.argv[1] == "pipelines":
    client = connect(sys.argv[2], sys.argv[3:])
    for line in sys.stdin:
        try:
            print(send(client, line), flush=True)
        except Exception as e:
            print(type(e).__name__, str(e).replace("\n", " "), flush=True)
    sys.exit()

mode, key, addresses = sys.argv[1], sys.argv[2], sys.argv[3:]
client = None
while True:
    try:
        client = client or connect(mode, addresses)
        print(client.incr(key), flush=True)
    except Exception as e:
        print("-", type(e).__name__, str(e).replace("\n", " "), flush=True)
        if mode == "cluster" and redis.__version__ < "5":
            client = None  # if the first node is dead, the old client no longer asks for the nodes; this also happens with Redis
    time.sleep(0.01)
