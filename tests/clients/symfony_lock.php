<?php
// Symfony's lock with its RedisStore, on php-redis: symfony_lock.php HOST PORT
require 'Symfony/Component/Lock/autoload.php';
require __DIR__ . '/checks.php';

use Symfony\Component\Lock;

$redis = new Redis;
$redis->connect($argv[1], (int)$argv[2]);
$factory = new Lock\LockFactory(new Lock\Store\RedisStore($redis));
$name = 'symfony-' . getmypid();
[$first, $second, $third] = array_map(fn () => $factory->createLock($name, 300), range(1, 3));

report('exclusive', [$first->acquire(), $second->acquire(), $second->acquireRead(), $first->acquire()],
	[true, false, false, true]);
$first->refresh(900);
report('refresh', [$redis->type($name), $redis->ttl($name) > 800], [Redis::REDIS_ZSET, true]);
$first->release();
report('release', [$first->isAcquired(), $redis->exists($name)], [false, 0]);

report('shared', [$first->acquireRead(), $second->acquireRead(), $third->acquire(), $first->acquire()],
	[true, true, false, false]);
$second->release();
report('promotion', [$first->acquire(), $third->acquireRead()], [true, false]);

$first->refresh(1.0);
report('expiry', [$second->acquire(true), $first->isAcquired()], [true, false]);
finish();
