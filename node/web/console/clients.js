// The tab with the clients of all members.

import * as api from './api.js';
import * as bytes from './bytes.js';
import * as confirm from './confirm.js';
import * as format from './format.js';
import {quote} from './reply.js';
import {Table} from './table.js';

const states = {b: 'blocked', P: 'subscribed', O: 'monitor', x: 'in MULTI', t: 'tracking'};
const nodeOption = node => `NODE ${bytes.toText(quote(bytes.fromText(node)))}`;

const table = new Table('clients', {
  ask: node => api.command(0, `CLIENT LIST ${nodeOption(node)}`),
  // The requests of the console have no socket. After the last line break there is nothing, or a cut line.
  rowsOf: ({reply}) => reply.text.split('\n').slice(0, -1).map(parse).filter(client => client.laddr !== 'pipe'),
  describe: n => `The nodes have ${format.count(n)} ${n === 1 ? 'client' : 'clients'}.`,
  columns: [
    {title: 'Node', text: c => bytes.fromText(c.node)},
    {title: 'Address', text: c => c.addr},
    {title: 'Name', text: c => c.name},
    {title: 'User', text: c => c.user},
    {title: 'Library', text: c => `${c['lib-name']} ${c['lib-ver']}`.trim()},
    {title: 'Last command', text: c => c.cmd === 'NULL' ? '' : c.cmd.replace('|', ' ')},
    {title: 'State', text: c => [...c.flags].map(flag => states[flag]).filter(Boolean).join(', ')},
    {title: 'DB', number: c => Number(c.db), format: String},
    {title: 'Age', number: c => Number(c.age), format: format.duration},
    {title: 'Idle', number: c => Number(c.idle), format: format.duration},
    {title: 'Memory', number: c => Number(c['tot-mem']), format: format.bytes, isFirstOrder: true},
    {title: 'Output', number: c => Number(c.omem), format: format.bytes},
  ],
  button: c => Object.assign(document.createElement('button'), {textContent: 'Close', onclick: () => close(c)}),
});

// parse splits a field at its first =, because a name may have more of them.
function parse(line) {
  return Object.fromEntries(line.split(' ').map(field => field.split(/=(.*)/s)));
}

async function close(client) {
  const question = {
    title: 'Close this client?', subject: `${client.addr} ${client.name}`, button: 'Close',
    text: `${client.node} ends the connection. Most libraries connect again by themselves.`,
  };
  if (!await confirm.ask(question)) return;
  const result = await api.change(0, `CLIENT KILL ID ${client.id} ${nodeOption(client.node)}`);
  table.load(api.failure(result));
}
