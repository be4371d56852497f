// Two Socket.IO servers at different nodes, with a user each. The adapter asks PUBSUB NUMSUB how many
// servers will answer a request.
import { createServer } from 'node:http';
import { createAdapter } from '@socket.io/redis-adapter';
import Redis from 'ioredis';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';
import { check, halfway, logError, otherUrl, sleep, until, url } from './program.js';

async function start(name, address) {
  const [pub, sub] = [new Redis(address), new Redis(address)];
  for (const client of [pub, sub]) client.on('error', logError);
  const http = createServer();
  const io = new Server(http, { adapter: createAdapter(pub, sub) });
  io.on('who', (answer) => answer(name));
  await new Promise((resolve) => http.listen(0, '127.0.0.1', resolve));
  const user = connect(`http://127.0.0.1:${http.address().port}`);
  const news = [];
  user.on('news', (text) => news.push(text));
  await new Promise((resolve) => user.on('connect', resolve));
  await sub.ping(); // after the confirmations of the subscriptions
  return { io, sub, news };
}

const [a, b] = await Promise.all([start('a', url), start('b', otherUrl)]);

async function talk(when) {
  a.io.emit('news', when);
  await until('the broadcast', () => a.news.includes(when) && b.news.includes(when));
  const sockets = await b.io.fetchSockets();
  check(`${when}: fetchSockets finds both users`, sockets.length === 2, `${sockets.length} of 2`);
  const answers = await a.io.serverSideEmitWithAck('who');
  check(`${when}: the other server answers`, answers.join() === 'b', `answers: ${answers}`);
}

await talk('at first');
halfway();
await sleep(5000); // the subscribers of a dead node count for three more seconds
await Promise.all([a.sub.ping(), b.sub.ping()]);
await talk('later');
process.exit(0);
