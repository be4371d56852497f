// The largest things that BullMQ does: it removes a million jobs in each of its ways. JOBS sets another number.
import { createBullBoard } from '@bull-board/api';
import { BullMQAdapter } from '@bull-board/api/bullMQAdapter';
import { ExpressAdapter } from '@bull-board/express';
import { Queue, Worker } from 'bullmq';
import express from 'express';
import { Redis } from 'ioredis';
import { check, logError, until, url } from './program.js';

const jobs = Number(process.env.JOBS ?? 1_000_000);
const connection = { url };
const queue = new Queue('many', { connection }).on('error', logError);
const redis = new Redis(url);
const serverAdapter = new ExpressAdapter();
createBullBoard({ queues: [new BullMQAdapter(queue)], serverAdapter });
const dashboard = express().use(serverAdapter.getRouter()).listen(0, '127.0.0.1');

// fill copies one real job. That is ten times faster than adding each. The copies are two hours old.
async function fill(state) {
  await queue.add('letter', { to: 'ann@example.org', subject: 'Your order has left our warehouse' }, { jobId: 'model' });
  const copy = `for i = ARGV[1], ARGV[2] do
    redis.call('copy', KEYS[1] .. 'model', KEYS[1] .. 'job' .. i)
    redis.call('hset', KEYS[1] .. 'job' .. i, 'timestamp', ARGV[3], 'finishedOn', ARGV[3])
    if ARGV[4] == 'waiting' then redis.call('lpush', KEYS[1] .. 'wait', 'job' .. i)
    else redis.call('zadd', KEYS[1] .. ARGV[4], ARGV[3], 'job' .. i) end
  end`;
  for (let i = 0; i < jobs; i += 10_000) {
    await redis.eval(copy, 1, 'bull:many:', i, Math.min(i + 10_000, jobs) - 1, Date.now() - 7_200_000, state);
  }
  await queue.remove('model');
}

async function look(state) {
  const query = `activeQueue=many&status=${state}&page=${jobs / 20}`;
  const reply = await fetch(`http://127.0.0.1:${dashboard.address().port}/api/queues?${query}`);
  const [page] = reply.ok ? (await reply.json()).queues : [];
  check(`${jobs} jobs: a page of ${state} jobs`, page?.counts[state] === jobs && page.jobs.length > 0, reply.status);
}

async function removes(what, state, remove) {
  await fill(state);
  await look(state);
  const began = Date.now();
  const error = await remove().then(() => '', (e) => e.message);
  const left = await redis.dbsize();
  check(`${jobs} jobs: ${what}`, !error && left < 10, error || `${(Date.now() - began) / 1000} s, ${left} keys left`);
  await redis.flushdb();
}

// Since BullMQ 6, a job removes only a limited number of old ones, unless the option says otherwise.
async function completeOne() {
  let outcome;
  const worker = new Worker('many', async () => {}, { connection, removeOnComplete: { age: 3600, limit: jobs } });
  worker.on('completed', () => (outcome = 'completed')).on('failed', (_, e) => (outcome = e.message)).on('error', logError);
  await queue.add('letter', {});
  await until('the job has ended', () => outcome, 300);
  await worker.close();
  if (outcome !== 'completed') throw new Error(outcome);
}

await removes('drain', 'waiting', () => queue.drain());
await removes('clean', 'completed', () => queue.clean(3_600_000, 0, 'completed'));
await removes('obliterate', 'failed', () => queue.obliterate({ force: true }));
await removes('removeOnComplete', 'completed', completeOne);
dashboard.close();
await Promise.all([queue.close(), redis.quit()]);
