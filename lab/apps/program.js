// Shared by the programs for Node: the address of the server, and the output for run.sh (see README.md).
export const url = process.env.REDIS_URL ?? 'redis://127.0.0.1:6379/15';
export const otherUrl = process.env.OTHER_REDIS_URL ?? url;

export function check(what, good, seen = '') {
  console.log(`${good ? 'ok' : 'failed'}\t${what}\t${seen}`);
}

export const halfway = () => console.log('halfway');

// After a broken connection, the client reports an error and reconnects.
export const logError = (error) => console.error(error.message || error.code);

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

export async function until(what, condition, seconds = 60) {
  for (const end = Date.now() + seconds * 1000; !(await condition()); await sleep(50)) {
    if (Date.now() > end) throw new Error(`not within ${seconds} s: ${what}`);
  }
}
