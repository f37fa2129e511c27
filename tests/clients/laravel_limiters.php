<?php
// Laravel's Redis::throttle() and Redis::funnel() on php-redis: laravel_limiters.php HOST PORT [untagged]
require 'Illuminate/Redis/autoload.php';
require __DIR__ . '/checks.php';

[, $host, $port] = $argv;
// A funnel has a key for each place. Where the scope is one slot, its name needs a hash tag.
$name = sprintf(in_array('untagged', $argv) ? 'laravel-%d' : '{laravel-%d}', getmypid());
$redis = (new Illuminate\Redis\Connectors\PhpRedisConnector)->connect(['host' => $host, 'port' => (int)$port], []);

$throttled = fn () =>
	$redis->throttle("{$name}throttle")->allow(3)->every(600)->block(0)->then(fn () => 'ran', fn () => 'refused');
report('throttle', array_map($throttled, range(1, 5)), ['ran', 'ran', 'ran', 'refused', 'refused']);

// Each job starts another while it holds its place.
$funneled = function () use ($redis, $name, &$funneled) {
	return $redis->funnel("{$name}funnel")->limit(3)->block(0)->then(fn () => 1 + $funneled(), fn () => 0);
};
report('funnel', [$funneled(), $funneled()], [3, 3]);
finish();
