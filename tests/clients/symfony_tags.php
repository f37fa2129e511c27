<?php
// Symfony's RedisTagAwareAdapter, on php-redis: symfony_tags.php HOST PORT. It needs `eviction: volatile` or `none`.
require 'Symfony/Component/Cache/autoload.php';
require __DIR__ . '/checks.php';

$redis = new Redis;
$redis->connect($argv[1], (int)$argv[2]);
$cache = new Symfony\Component\Cache\Adapter\RedisTagAwareAdapter($redis, 'tags' . getmypid());
$tags = ['a' => ['red'], 'b' => ['red', 'round'], 'c' => ['round'], 'd' => []];
$present = fn () => implode(array_filter(array_keys($tags), fn ($key) => $cache->getItem($key)->isHit()));

$saved = array_map(fn ($key) => $cache->save($cache->getItem($key)->set("of $key")->tag($tags[$key])),
    array_keys($tags));
report('save', [$saved, $cache->getItem('b')->get(), $present()], [[true, true, true, true], 'of b', 'abcd']);
report('invalidate', [$cache->invalidateTags(['red']), $present()], [true, 'cd']);
report('delete', [$cache->deleteItem('c'), $present()], [true, 'd']);

foreach (range(1, 3000) as $i)
	$cache->saveDeferred($cache->getItem("many$i")->set($i)->tag('many'));
report('many', [$cache->commit(), $cache->hasItem('many3000'), $cache->invalidateTags(['many', 'unused']),
	$cache->hasItem('many1'), $cache->hasItem('many3000'), $present()], [true, true, true, false, false, 'd']);
report('clear', [$cache->clear(), $present()], [true, '']);
finish();
