// BullMQ with default settings, used like large_jobs.py: large_jobs.js HOST PORT bullmq [SIZE...]
'use strict';
const { randomBytes } = require('node:crypto');
const { load, host, port, options } = require('./checks');
const { Queue, QueueEvents, Worker } = load('bullmq');

const sizes = options.slice(1).map(Number);
const connection = { host, port };

async function produce() {
	const queue = new Queue('jobs', { connection });
	const events = new QueueEvents('jobs', { connection });
	await events.waitUntilReady();
	for (const size of sizes) {
		const text = randomBytes(size / 2).toString('hex');
		const job = await queue.add('echo', { text }, { attempts: 2 });
		console.log(size, await job.waitUntilFinished(events, 120000) === text ? 'True' : 'False');
	}
	await Promise.all([queue.close(), events.close()]);
}

async function echo(job) {
	if (job.attemptsMade === 0) throw new Error('the first try fails');
	return job.data.text;
}

if (sizes.length > 0) produce();
else new Worker('jobs', echo, { connection }).on('error', (error) => console.error(error.message));
