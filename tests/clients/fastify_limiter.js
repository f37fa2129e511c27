// Fastify's rate limiter: fastify_limiter.js HOST PORT [PORT...]. Each port gets a web server, and a single one two.
'use strict';
const { load, version, host, port, options, run, sleep, assert } = require('./checks');
const Redis = load('ioredis');

const ports = options.length > 0 ? [port, ...options.map(Number)] : [port, port];
const connections = ports.map((number) => new Redis(number, host));
const nameSpace = `fastify-${process.pid}-`;

async function serve(redis, limits) {
	const app = load('fastify')();
	await app.register(load('@fastify/rate-limit'), { redis, nameSpace, ...limits });
	app.get('/', async () => 'hello');
	return app;
}

const serveAll = (limits) => Promise.all(connections.map((redis) => serve(redis, limits)));
const visit = (app, visitor) => app.inject({ url: '/', remoteAddress: `127.0.0.${visitor}` });

run('@fastify/rate-limit', version('@fastify/rate-limit'), [
	['all servers share one limit for each visitor', async () => {
		const apps = await serveAll({ max: 25, timeWindow: 600000 });
		await Promise.all([1, 2, 3, 4, 5, 6].map(async (visitor) => {
			const visits = Array.from({ length: 60 }, (_, i) => visit(apps[i % apps.length], visitor));
			const replies = await Promise.all(visits);
			const left = replies.filter((reply) => reply.statusCode === 200)
				.map((reply) => Number(reply.headers['x-ratelimit-remaining']));
			assert.deepEqual(left.sort((a, b) => a - b), [...Array(25).keys()]);
			assert.equal(replies.filter((reply) => reply.statusCode === 429).length, 35);
		}));
	}],
	['a refusal says when to retry', async () => {
		const [app] = await serveAll({ max: 25, timeWindow: 600000 });
		const seconds = Number((await visit(app, 1)).headers['retry-after']);
		assert(seconds > 500 && seconds <= 600, `retry-after: ${seconds}`);
	}],
	['a new window begins, also after the script was flushed', async () => {
		const [app] = await serveAll({ max: 1, timeWindow: 100 });
		assert.equal((await visit(app, 7)).statusCode, 200);
		await connections[0].script('FLUSH');
		await sleep(150);
		assert.equal((await visit(app, 7)).statusCode, 200);
	}],
], () => Promise.all(connections.map((redis) => redis.quit())));
