// Adds and completes jobs for some time. Prints their number, and the number per second.
import { Queue, Worker } from 'bullmq';

const [address, durationMs] = process.argv.slice(1);
const connection = { url: `redis://${address}` };
const queue = new Queue('bench', { connection });
const worker = new Worker('bench', async () => {}, { connection, concurrency: 50 });
await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

const began = performance.now();
let added = 0;
let done = 0;

function add() {
  added++;
  queue.add('letter', { to: 'ann@example.org', subject: 'Your order has left our warehouse' });
}

// Each job that is done adds the next one. So the worker always has work, and the queue does not grow.
worker.on('completed', () => {
  done++;
  const elapsedMs = performance.now() - began;
  if (elapsedMs < Number(durationMs)) add();
  if (done < added) return;
  console.log(done, (1000 * done) / elapsedMs);
  process.exit();
});
while (added < 200) add();
