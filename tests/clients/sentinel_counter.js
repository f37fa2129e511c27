// As sentinel_counter.py: sentinel_counter.js HOSTS KEY PASSWORD ioredis|node-redis
'use strict';
const { load, sleep } = require('./checks');

const [hosts, key, password, library] = process.argv.slice(2);
const sentinels = hosts.split(',').map((host) => ({ host, port: 26379 }));
const report = (error) => console.log(`error ${String(error).replace(/\s+/g, ' ')}`);

async function connect() {
	if (library === 'ioredis') {
		const Redis = load('ioredis');
		return new Redis({ sentinels, name: 'mymaster', password }).on('error', report);
	}
	const options = { name: 'mymaster', sentinelRootNodes: sentinels, nodeClientOptions: { password } };
	return load('redis').createSentinel(options).on('error', report).connect();
}

(async () => {
	const client = await connect();
	for (;;) {
		await client.incr(key).then((value) => console.log(String(value)), report);
		await sleep(10);
	}
})();
