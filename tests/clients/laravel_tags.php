<?php
// Laravel's cache tags on php-redis: laravel_tags.php HOST PORT
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
require __DIR__ . '/checks.php';

$servers = ['default' => ['host' => $argv[1], 'port' => (int)$argv[2]]];
$manager = new Illuminate\Redis\RedisManager(null, 'phpredis', $servers);
$cache = new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($manager, 'tags-' . getmypid()));
$stored = fn () => count($manager->connection()->keys('tags-' . getmypid() . ':*:entry-*'));

for ($i = 0; $i < 150; $i++) {
	$cache->tags(['people', 'artists'])->put("entry-$i", "artist $i", 600);
	$cache->tags(['people', 'authors'])->forever("entry-$i", "author $i");
}
$read = fn () => [$cache->tags(['people', 'artists'])->get('entry-7'),
	$cache->tags(['people', 'authors'])->get('entry-7'), $stored()];
report('put', $read(), ['artist 7', 'author 7', 300]);
$cache->tags('authors')->flush();
report('flush one tag', $read(), ['artist 7', null, 150]);
$cache->tags('people')->flush();
report('flush the common tag', $read(), [null, null, 0]);
finish();
