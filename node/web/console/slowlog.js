// The tab with the slow commands of all members.

import * as api from './api.js';
import * as bytes from './bytes.js';
import {count, latency} from './format.js';
import {quote} from './reply.js';
import {Table} from './table.js';

const word = ({text}) => /^[^\0- "'\\\x7f]+$/.test(text) && bytes.isPlain(text) ? text : quote(text);
const time = seconds => new Date(1000 * seconds).toLocaleString('sv'); // as in 2026-12-31 23:59:59

new Table('slowlog', {
  ask: api.slowlog,
  rowsOf: ({reply}) => reply.map(([, at, micros, args, addr, name]) => ({
    at: Number(at.text),
    micros: Number(micros.text),
    command: args.map(word).join(' '),
    addr: addr.text,
    client: `${addr.text} ${name.text}`.trim(),
  })),
  describe: n => `The nodes have recorded ${count(n)} slow ${n === 1 ? 'command' : 'commands'}. ` +
    'The setting slowlog-log-slower-than says what is slow.',
  columns: [
    {title: 'Time', number: c => c.at, format: time, isFirstOrder: true},
    {title: 'Duration', number: c => c.micros, format: latency},
    {title: 'Node', text: c => bytes.fromText(c.node)},
    {title: 'Command', text: c => c.command},
    {title: 'Client', text: c => c.client, link: c => c.addr && `#clients/${bytes.forURL(c.addr)}`},
  ],
});
