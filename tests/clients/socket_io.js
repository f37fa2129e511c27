// socket.io with its Redis adapter: socket_io.js HOST PORT [PORT...]. Each port gets a server, and a single one two.
// Their Redis clients are ioredis and node-redis by turns. With "cluster" they are cluster-aware instead, and with
// "sharded" the adapter uses SPUBLISH. With "streams" it is the adapter for Redis streams.
'use strict';
const { once } = require('events');
const http = require('http');
const { load, version, host, port, options, body, run, assert } = require('./checks');
const Redis = load('ioredis');
const { createClient } = load('redis');
const { createAdapter, createShardedAdapter } = load('@socket.io/redis-adapter');

const adapterName = options.includes('streams') ? '@socket.io/redis-streams-adapter' : '@socket.io/redis-adapter';
const more = options.map(Number).filter((number) => number > 0);
const ports = more.length > 0 ? [port, ...more] : [port, port];
const key = `socket.io-${process.pid}`;
const servers = [], visitors = [];

async function connectRedis(number, index) {
	if (index % 2 === 1 || options.includes('sharded'))
		return createClient({ socket: { host, port: number } }).connect();
	return new Redis(number, host);
}

async function startServer(number, index) {
	const connect = () => (options.includes('cluster') ? new Redis.Cluster([{ host, port: number }]) :
		connectRedis(number, index));
	const [publisher, subscriber] = [await connect(), await connect()];
	const web = http.createServer();
	const adapter = options.includes('streams') ?
		load(adapterName).createAdapter(publisher, { streamName: key, channelPrefix: key }) :
		options.includes('sharded') ? createShardedAdapter(publisher, subscriber, { channelPrefix: key }) :
		createAdapter(publisher, subscriber, { key });
	const server = new (load('socket.io').Server)(web, { adapter });

	await Promise.all([publisher.ping(), subscriber.ping()]);
	server.on('which', (reply) => reply(index));
	server.on('connection', (socket) => socket.join(index === 0 ? 'first' : 'others'));
	await once(web.listen(0, '127.0.0.1'), 'listening');
	const visitor = load('socket.io-client').io(`http://127.0.0.1:${web.address().port}`,
		{ transports: ['websocket'] });
	visitor.on('question', (reply) => reply(index));
	await once(visitor, 'connect');
	servers[index] = server;
	visitors[index] = visitor;
}

// What a visitor gets before the event "end". A cluster-aware client publishes through any node, so in no order.
async function collect(visitor, expected) {
	const news = [];
	visitor.on('news', (item) => news.push(item));
	await once(visitor, 'end');
	while (options.includes('cluster') && news.length < expected)
		await once(visitor, 'news');
	visitor.off('news');
	return options.includes('cluster') ? news.sort((a, b) => a - b) : news;
}

const indexes = ports.map((_, index) => index);

run(adapterName, version(adapterName), [
	['every server counts all servers', async () => {
		await Promise.all(ports.map(startServer));
		for (const server of servers)
			while (await server.of('/').adapter.serverCount() !== ports.length);
	}],
	['a broadcast reaches the visitors of all servers once and in order', async () => {
		const numbers = [...Array(1000).keys()];
		for (const server of servers) {
			const received = visitors.map((visitor) => collect(visitor, numbers.length));
			numbers.forEach((number) => server.emit('news', number));
			server.emit('end');
			assert.deepEqual(await Promise.all(received), indexes.map(() => numbers));
		}
	}],
	['a room gets binary data, and nobody else does', async () => {
		const received = visitors.map((visitor, index) => collect(visitor, index === 0 ? 1 : 0));
		servers[1].to('first').emit('news', body(300000));
		servers[1].emit('end');
		assert.deepEqual(await Promise.all(received),
			indexes.map((index) => (index === 0 ? [body(300000)] : [])));
	}],
	['servers list each other\'s sockets', async () => {
		for (const server of servers) {
			const sockets = await server.fetchSockets();
			assert.deepEqual(sockets.map((socket) => socket.id).sort(),
				visitors.map((visitor) => visitor.id).sort());
		}
	}],
	['servers and visitors answer a question to all', async () => {
		assert.deepEqual((await servers[0].serverSideEmitWithAck('which')).sort(), indexes.slice(1));
		assert.deepEqual((await servers[1].timeout(10000).emitWithAck('question')).sort(), indexes);
	}],
	['one server disconnects the visitors of the others', async () => {
		const gone = visitors.slice(1).map((visitor) => once(visitor, 'disconnect'));
		servers[0].in('others').disconnectSockets();
		await Promise.all(gone);
		assert(visitors[0].connected);
	}],
]);
