// Sessions that end as in Spring Session: a user with few rights turns on notifications with CONFIG SET.
// Then another instance of the application, at another node, hears when a session expires.
import Redis from 'ioredis';
import { check, halfway, logError, otherUrl, sleep, until, url } from './program.js';

function connect(address, user) {
  const client = new Redis(user ? address.replace('://', `://${user}:secret@`) : address);
  return client.on('error', logError);
}

const setting = 'notify-keyspace-events';
const admin = connect(otherUrl);
const [, before] = await admin.config('GET', setting);
await admin.config('SET', setting, '');
await admin.acl('SETUSER', 'shop', 'reset', 'on', '>secret', '~session:*', '&__keyevent@15__:*',
  '+@connection', '+info', '+config|get', '+config|set', '+subscribe', '+set', '+del');

const [shop, listener] = [connect(url, 'shop'), connect(otherUrl, 'shop')];
const [, classes] = await shop.config('GET', setting);
const reply = await shop.config('SET', setting, `${classes}Egx`);
const [, there] = await listener.config('GET', setting);
check('CONFIG SET applies to another node', reply === 'OK' && [...'Egx'].every((c) => there.includes(c)), there);

const events = [];
listener.on('message', (channel, key) => events.push(`${channel.split(':')[1]} ${key}`));
await listener.subscribe('__keyevent@15__:expired', '__keyevent@15__:del');

async function endSessions(when) {
  events.length = 0;
  await shop.set('session:leaves', 'x');
  await shop.del('session:leaves');
  for (let i = 0; i < 20; i++) await shop.set(`session:${i}`, 'x', 'PX', 200);
  await until('21 events', () => events.length >= 21, 20).catch(logError);
  await sleep(500);
  const expired = new Set(events.filter((event) => event.startsWith('expired session:')));
  check(`${when}: one event for each session`, events.length === 21 && expired.size === 20 && events[0] === 'del session:leaves',
    `${expired.size} expired, ${events.length} events`);
}

await endSessions('at first');
halfway();
await sleep(5000);
await endSessions('later');
await admin.config('SET', setting, before);
await admin.acl('DELUSER', 'shop');
process.exit(0);
