// A writer that wants each write on all three nodes, and asks for that with WAIT and WAITAOF.
import Redis from 'ioredis';
import { check, halfway, logError, sleep, url } from './program.js';

const client = new Redis(url);
client.on('error', logError);

async function write(when) {
  const counts = new Set();
  for (let i = 0; i < 50; i++) {
    await client.set('order', i);
    counts.add(await client.wait(2, 30_000));
  }
  check(`${when}: WAIT 2`, [...counts].join() === '2', `replies: ${[...counts]}`);
  const synced = await client.call('WAITAOF', 1, 2, 30_000);
  check(`${when}: WAITAOF 1 2`, synced.join() === '1,2', synced.join());
  const most = await client.wait(3, 500);
  check(`${when}: WAIT 3 ends with its timeout`, most === 2, `reply: ${most}`);
}

await write('at first');
halfway();
await sleep(5000); // the killed node starts again
await write('later');
process.exit(0);
