// BullMQ with default settings, used like job_queue.py: job_queue.js HOST PORT bullmq FILE [FIRST END]
'use strict';
const fs = require('fs');
const { load, host, port, options, sleep } = require('./checks');
const { Queue, Worker } = load('bullmq');

const [, path, first, end] = options;
const connection = { host, port };

async function produce() {
	const queue = new Queue('jobs', { connection });
	for (let number = Number(first); number < Number(end); number++) {
		await queue.add('record', { number });
		console.log(number);
		await sleep(10);
	}
	await queue.close();
}

function work() {
	const worker = new Worker('jobs', async (job) => {
		await sleep(20);
		try {
			for (;; await sleep(20)) fs.writeFileSync(`${path}.hold`, 'held', { flag: 'r+' });
		} catch (error) {
			if (error.code !== 'ENOENT') throw error;
		}
		fs.appendFileSync(path, `${job.data.number}\n`);
	}, { connection });
	worker.on('error', (error) => console.log(error.message));
	process.on('SIGTERM', () => worker.close().then(() => process.exit(0)));
}

if (first === undefined) work();
else produce();
