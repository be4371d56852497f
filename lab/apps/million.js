// The largest things that BullMQ does: it removes a million jobs in each of its ways. JOBS sets another number.
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { check, logError, until, url } from './program.js';

const jobs = Number(process.env.JOBS ?? 1_000_000);
const connection = { url };
const queue = new Queue('many', { connection }).on('error', logError);
const redis = new Redis(url);

// fill copies one real job. That is ten times faster than adding each. The copies are two hours old.
async function fill(state) {
  await queue.add('letter', { to: 'ann@example.org', subject: 'Your order has left our warehouse' }, { jobId: 'model' });
  const copy = `for i = ARGV[1], ARGV[2] do
    redis.call('copy', KEYS[1] .. 'model', KEYS[1] .. 'job' .. i)
    redis.call('hset', KEYS[1] .. 'job' .. i, 'timestamp', ARGV[3], 'finishedOn', ARGV[3])
    if ARGV[4] == 'wait' then redis.call('lpush', KEYS[1] .. 'wait', 'job' .. i)
    else redis.call('zadd', KEYS[1] .. ARGV[4], ARGV[3], 'job' .. i) end
  end`;
  for (let i = 0; i < jobs; i += 10_000) {
    await redis.eval(copy, 1, 'bull:many:', i, Math.min(i + 10_000, jobs) - 1, Date.now() - 7_200_000, state);
  }
  await queue.remove('model');
}

async function removes(what, state, remove) {
  await fill(state);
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

await removes('drain', 'wait', () => queue.drain());
await removes('clean', 'completed', () => queue.clean(3_600_000, 0, 'completed'));
await removes('obliterate', 'failed', () => queue.obliterate({ force: true }));
await removes('removeOnComplete', 'completed', completeOne);
await Promise.all([queue.close(), redis.quit()]);
