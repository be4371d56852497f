// A shop that stores the baskets of its visitors in sessions, with express-session, connect-redis and
// node-redis.
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { createClient } from 'redis';
import { check, halfway, sleep, logError, url } from './program.js';

const client = createClient({ url });
client.on('error', logError);
await client.connect();

const store = new RedisStore({ client, ttl: 60 });
const shop = express();
shop.use(session({ store, secret: 'a secret', resave: false, saveUninitialized: false }));
shop.post('/basket/:item', (request, response, next) => {
  request.session.basket = [...(request.session.basket ?? []), request.params.item];
  // On its own, express-session saves after it has sent the status 200, and a failure reaches no visitor.
  request.session.save((error) => (error ? next(error) : response.json(request.session.basket)));
});
shop.get('/basket', (request, response) => response.json(request.session.basket ?? []));
shop.post('/leave', (request, response) => request.session.destroy(() => response.json([])));
shop.use((error, request, response, next) => response.status(503).json(error.message));
const server = shop.listen(0, '127.0.0.1');
await new Promise((resolve) => server.on('listening', resolve));

// A visitor repeats a request if the shop returns an error.
async function visit(visitor, method, path) {
  for (;;) {
    const headers = visitor.cookie ? { cookie: visitor.cookie } : {};
    const reply = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { method, headers });
    const body = await reply.json();
    if (reply.ok) {
      visitor.cookie = reply.headers.get('set-cookie')?.split(';')[0] ?? visitor.cookie;
      return body;
    }
    logError({ message: body });
    await sleep(100);
  }
}

const visitors = Array.from({ length: 10 }, () => ({}));
const items = 12;
for (let i = 0; i < items; i++) {
  if (i === items / 3) halfway();
  await Promise.all(visitors.map((visitor) => visit(visitor, 'POST', `/basket/${i}`)));
  await sleep(100);
}
const baskets = await Promise.all(visitors.map((visitor) => visit(visitor, 'GET', '/basket')));
// If a reply was lost, the visitor repeated the request, so an item can be in the basket twice.
const whole = baskets.filter((basket) => new Set(basket).size === items);
check('baskets: nothing is missing', whole.length === visitors.length, `${whole.length} of ${visitors.length}`);
check('sessions: the store lists all', (await store.ids()).length === visitors.length);
const ttl = await client.ttl(`sess:${(await store.ids())[0]}`);
check('sessions: they expire', ttl > 0 && ttl <= 60, `in ${ttl} s`);
await visit(visitors[0], 'POST', '/leave');
check('sessions: an ended one is deleted', (await visit(visitors[0], 'GET', '/basket')).length === 0);

server.close();
server.closeAllConnections();
await client.close();
