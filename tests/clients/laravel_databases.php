<?php
// Laravel's default connections, the cache in database 1 and sessions in 0: laravel_databases.php HOST PORT
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
require __DIR__ . '/checks.php';

$server = ['host' => $argv[1], 'port' => (int)$argv[2]];
$servers = ['default' => $server + ['database' => '0'], 'cache' => $server + ['database' => '1']];
$manager = new Illuminate\Redis\RedisManager(null, 'phpredis', $servers);
[$sessions, $cache] = array_map(fn ($connection) => new Illuminate\Cache\Repository(
	new Illuminate\Cache\RedisStore($manager, 'databases-' . getmypid(), $connection)), ['default', 'cache']);

$sessions->put('name', 'session', 600);
report('add', [$cache->add('name', 'page', 600), $cache->add('name', 'other', 600)], [true, false]);
report('get', [$sessions->get('name'), $cache->get('name')], ['session', 'page']);
$cache->flush();
report('flush', [$sessions->get('name'), $cache->get('name')], ['session', null]);
finish();
