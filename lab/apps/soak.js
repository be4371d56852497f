// The BullMQ of "make soak" (see lab/chaos). The argument has the addresses of the nodes, and each node gets a
// worker. The program adds jobs until its input ends. Then it waits until the queue is empty.
import { Queue, Worker } from 'bullmq';
import { check, logError, sleep, until } from './program.js';

const queues = [];
const runs = new Map(); // for each job, which of its attempts have run
const confirmed = [];

async function work(job) {
  runs.set(job.id, [...(runs.get(job.id) ?? []), job.attemptsStarted]);
  await sleep(10);
  if (job.data.fails && job.attemptsMade === 0) throw new Error('on purpose');
}

for (const address of process.argv[2].split(',')) {
  const connection = { url: `redis://${address}` };
  const queue = new Queue('orders', { connection });
  const worker = new Worker('orders', work, {
    connection,
    concurrency: 4,
    lockDuration: 5000,
    stalledInterval: 2000,
    maxStalledCount: 1000,
    removeOnComplete: { count: 20000 },
  });
  queue.on('error', logError);
  worker.on('error', logError);
  queues.push(queue);
}

let adding = true;
process.stdin.on('end', () => (adding = false)).resume();

async function addJobs(queue, prefix) {
  for (let i = 0; adding; i++) {
    const options = { jobId: `${prefix}-${i}`, attempts: 1000, backoff: 100, delay: i % 7 === 0 ? 2000 : 0, priority: i % 3 };
    const data = { fails: i % 10 === 0, text: 'x'.repeat(Math.random() * 2000) };
    await queue.add('order', data, options).then((job) => adding && confirmed.push(job.id), logError);
    await sleep(50);
  }
}

// A node may be gone forever, so nobody waits for one queue.
queues.forEach((queue, i) => addJobs(queue, `${Date.now()}-${i}`));
await until('the input ends', () => !adding, Infinity);

const counts = () => Promise.any(queues.map((queue) => queue.getJobCounts()));
await until('the queue is empty', async () => {
  const { active, delayed, prioritized, waiting } = await counts();
  return active + delayed + prioritized + waiting === 0;
}, Infinity);

const lost = confirmed.filter((id) => !runs.has(id));
const repeated = [...runs].filter(([, attempts]) => new Set(attempts).size < attempts.length);
const { failed } = await counts();
check('each confirmed job has run', lost.length === 0, lost.join() || `${confirmed.length} jobs`);
check('no attempt has run twice', repeated.length === 0, repeated.join() || `${[...runs.values()].flat().length} attempts`);
check('no job has failed for good', failed === 0, `${failed} failed`);
process.exit();
