// The dashboard bull-board for a BullMQ queue, with a worker at its own node and one at another. BullMQ
// finds workers by their names in CLIENT LIST.
import { createBullBoard } from '@bull-board/api';
import { BullMQAdapter } from '@bull-board/api/bullMQAdapter';
import { ExpressAdapter } from '@bull-board/express';
import { Queue, Worker } from 'bullmq';
import express from 'express';
import { check, halfway, logError, otherUrl, sleep, until, url } from './program.js';

const queue = new Queue('photos', { connection: { url } });
const work = async (job) => {
  if (job.data.isBroken && job.attemptsMade === 0) throw new Error('on purpose');
};
const workers = Object.entries({ near: url, far: otherUrl }).map(
  ([name, url]) => new Worker('photos', work, { name, connection: { url } }),
);
for (const it of [queue, ...workers]) it.on('error', logError);

const serverAdapter = new ExpressAdapter();
createBullBoard({ queues: [new BullMQAdapter(queue)], serverAdapter });
const server = express().use(serverAdapter.getRouter()).listen(0, '127.0.0.1');
await new Promise((resolve) => server.on('listening', resolve));

async function request(path, method = 'GET') {
  const reply = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { method });
  const text = await reply.text();
  if (!reply.ok) throw new Error(`${path}: ${reply.status} ${text}`);
  return text;
}
const api = async (path) => JSON.parse(await request(`/api${path}`));

async function look(when) {
  const done = await queue.getCompletedCount();
  await queue.addBulk([false, false, true].map((isBroken) => ({ name: when, data: { isBroken } })));
  await until('three jobs ran', async () => (await queue.getJobCountByTypes('completed', 'failed')) === done + 3);
  const [{ counts, jobs }] = (await api('/queues?activeQueue=photos&status=failed')).queues;
  const hasPage = (await request('/queue/photos')).includes('<html');
  check(`${when}: the page of the queue`, hasPage && counts.completed === done + 2 && jobs[0]?.failedReason === 'on purpose',
    `${counts.completed} completed, ${counts.failed} failed`);
  await request(`/api/queues/photos/${jobs[0].id}/retry`, 'PUT');
  await until('the job ran again', async () => (await api(`/queues/photos/${jobs[0].id}`)).status === 'completed');

  const { version, mode, port, uptime, memory, clients } = await api('/redis/stats');
  const figures = { port, uptime, ...memory, ...clients };
  const missing = Object.keys(figures).filter((name) => !Number.isFinite(figures[name]));
  check(`${when}: the statistics of Redis`, version && mode && missing.length === 0, `${version} ${mode} ${missing}`);

  const found = (await queue.getWorkers()).map((worker) => worker.rawname.split(':w:')[1]).sort();
  check(`${when}: getWorkers finds both`, found.join() === 'far,near', found.join());
  const shown = (await api('/queues/photos/workers')).workers;
  check(`${when}: the dashboard shows both`, shown.length === 2, `${shown.length} of 2`);
}

await Promise.all(workers.map((worker) => worker.waitUntilReady()));
await look('at first');
halfway();
await sleep(5000);
await until('the workers are back', async () => (await queue.getWorkersCount().catch(logError)) === 2, 20).catch(logError);
await look('later');
process.exit(0);
