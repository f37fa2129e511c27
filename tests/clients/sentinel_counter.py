"""redis-py, set up for Sentinel with default settings: sentinel_counter.py HOSTS KEY PASSWORD [FOLDER [no-retry]]

HOSTS are separated by commas. It increments KEY until it is killed, and prints each acknowledged value, or "error" and
the reason. FOLDER has another version of redis-py. With no-retry, it goes to the next Sentinel at the first failure.
"""
import sys
import time


def main(hosts, key, password, folder=None, *options):
    sys.path[:0] = [folder] if folder else []
    import redis
    import redis.backoff
    import redis.retry
    how = {"retry": redis.retry.Retry(redis.backoff.NoBackoff(), 0)} if "no-retry" in options else None
    sentinels = redis.Sentinel([(host, 26379) for host in hosts.split(",")], sentinel_kwargs=how)
    master = sentinels.master_for("mymaster", password=password)
    while True:
        try:
            print(master.incr(key), flush=True)
        except redis.RedisError as error:
            print("error", error, flush=True)
        time.sleep(0.01)


if __name__ == "__main__":
    main(*sys.argv[1:])
