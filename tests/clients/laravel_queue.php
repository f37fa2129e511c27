<?php
// Laravel's queue, which keeps a reserved or delayed job in a sorted set: laravel_queue.php HOST PORT
require 'Illuminate/Queue/autoload.php';
require 'Illuminate/Redis/autoload.php';
require __DIR__ . '/checks.php';

$servers = ['default' => ['host' => $argv[1], 'port' => (int)$argv[2]]];
$manager = new Illuminate\Redis\RedisManager(null, 'phpredis', $servers);
$queue = new Illuminate\Queue\RedisQueue($manager, '{jobs-' . getmypid() . '}');
$queue->setContainer(new Illuminate\Container\Container());

foreach (['a small job' => 100, 'a job of 5 MB' => 5000000] as $name => $size) {
	$data = bin2hex(random_bytes($size / 2));
	$queue->push('Handler', $data);
	$job = $queue->pop();
	report("$name is reserved", [md5($job->payload()['data']), $queue->size()], [md5($data), 1]);
	$job->release();
	$job = $queue->pop();
	report("$name is tried again", [md5($job->payload()['data']), $job->attempts()], [md5($data), 2]);
	$job->delete();
	report("$name is deleted", $queue->size(), 0);
}
finish();
