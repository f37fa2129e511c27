"""redis-py, set up for Sentinel with default settings: sentinel_counter.py HOSTS KEY PASSWORD [FOLDER]

HOSTS are separated by commas. It increments KEY until it is killed, and prints each acknowledged value, or "error" and
the reason. FOLDER has another version of redis-py.
"""
import sys
import time


def main(hosts, key, password, folder=None):
    sys.path[:0] = [folder] if folder else []
    import redis
    master = redis.Sentinel([(host, 26379) for host in hosts.split(",")]).master_for("mymaster", password=password)
    while True:
        try:
            print(master.incr(key), flush=True)
        except redis.RedisError as error:
            print("error", error, flush=True)
        time.sleep(0.01)


if __name__ == "__main__":
    main(*sys.argv[1:])
