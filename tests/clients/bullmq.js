// BullMQ's queues, workers and events on ioredis: bullmq.js HOST PORT [PORT PORT]. With three ports the queue, its
// workers and its events each use their own. With "cluster" their clients are cluster-aware instead.
'use strict';
const { once } = require('events');
const { load, version, host, port, options, run, assert } = require('./checks');
const Redis = load('ioredis');
const { Queue, Worker, QueueEvents, FlowProducer } = load('bullmq');

const [workerPort = port, eventsPort = port] = options.map(Number).filter((number) => number > 0);
const name = `jobs-${process.pid}`;
const clients = [];

// The hash tag keeps a queue's keys in one slot, which its scripts need in a cluster.
function at(number, more = {}) {
	clients.push(options.includes('cluster') ? new Redis.Cluster([{ host, port: number }]) :
		new Redis(number, host, { maxRetriesPerRequest: null }));
	return { connection: clients.at(-1), prefix: '{bull}', ...more };
}

const order = [];

async function work(job) {
	order.push(job.name);
	if (job.name === 'flaky' && job.attemptsMade < 2)
		throw new Error('not yet');
	if (job.name === 'progress')
		await job.updateProgress(50);
	if (job.name === 'parent')
		return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
	return job.data.a + job.data.b;
}

const queue = new Queue(name, at(port, { streams: { events: { maxLen: 200 } } }));
const events = new QueueEvents(name, at(eventsPort, { lastEventId: '0' }));
const flows = new FlowProducer(at(port));
const workers = [];

async function result(kind, a, b, how) {
	return (await queue.add(kind, { a, b }, how)).waitUntilFinished(events);
}

run('bullmq', version('bullmq'), [
	['jobs that wait for the first worker run by priority', async () => {
		const jobs = await queue.addBulk([3, 1, 2].map((priority) => (
			{ name: `p${priority}`, data: { a: priority, b: 0 }, opts: { priority } })));
		workers.push(new Worker(name, work, at(workerPort)));
		assert.deepEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events))), [3, 1, 2]);
		assert.deepEqual(order, ['p1', 'p2', 'p3']);
	}],
	['a job of 5 MB', async () => {
		const job = await queue.add('large', { a: 1, b: 2, text: 'x'.repeat(5e6) });
		assert.equal(await job.waitUntilFinished(events), 3);
		assert.equal((await queue.getJob(job.id)).data.text.length, 5e6);
	}],
	['a waiting listener gets each event of a job', async () => {
		const seen = ['added', 'waiting', 'active', 'progress', 'completed'].map((name) => once(events, name));
		assert.equal(await result('progress', 1, 2), 3);
		const [, , , [progress], [completed]] = await Promise.all(seen);
		assert.deepEqual([progress.data, completed.returnvalue], [50, 3]);
	}],
	['several workers run many jobs once, and the events are trimmed', async () => {
		workers.push(new Worker(name, work, at(workerPort, { concurrency: 4 })));
		order.length = 0;
		for (let first = 0; first < 200; first += 20) {
			const numbers = [...Array(20).keys()].map((i) => first + i);
			const sums = await Promise.all(numbers.map((i) => result('add', i, i)));
			assert.deepEqual(sums, numbers.map((i) => 2 * i));
		}
		const length = await clients[0].xlen(queue.toKey('events'));
		assert(order.length === 200 && length >= 200 && length <= 320,
			`${order.length} jobs, ${length} events`);
	}],
	['delays, retries and failures', async () => {
		assert.equal(await result('flaky', 2, 2, { delay: 50, attempts: 3, backoff: 20 }), 4);
		await assert.rejects(result('flaky', 0, 0), /not yet/);
		assert.equal(await queue.getFailedCount(), 1);
	}],
	['a parent runs after its children', async () => {
		const children = [1, 2, 3].map((a) => ({ name: 'add', queueName: name, data: { a, b: 10 } }));
		const { job } = await flows.add({ name: 'parent', queueName: name, children });
		assert.equal(await job.waitUntilFinished(events), 36);
	}],
	['the queue is removed with all its keys', async () => {
		await Promise.all([...workers, events].map((each) => each.close()));
		await queue.obliterate();
		const keys = ['events', 'meta', 'completed'].map((key) => queue.toKey(key));
		assert.equal(await clients[0].exists(...keys), 0);
	}],
]);
