// The list of events. A node that has restarted lacks the older ones, so the browser stores them.

import * as stored from './stored.js';
import * as strip from './strip.js';
import {updateRows} from './follow.js';
import {clock, setText} from './format.js';
import {variable} from './palette.js';

const byId = id => document.getElementById(id);
const maxEvents = 200;
const timeOf = event => Date.parse(event.at);

let events = []; // oldest first; each has an id
let seen = null; // {cluster, node, run, at} of the newest state

// add shows events. After a reconnect the node may send one again.
export function add(...more) {
  const byTheirId = new Map([...events, ...more].map(event => [event.id, event]));
  events = [...byTheirId.values()].sort((a, b) => timeOf(a) - timeOf(b)).slice(-maxEvents);
  updateRows(byId('log'), events.toReversed(), () => document.createElement('li'), fill, false);
  strip.take(events);
}

// store takes each state. Its first call adds the stored events.
export function store(state) {
  const own = state.members.find(m => m.id === state.node)?.status;
  setText(byId('log-note'), `as seen by ${state.node}`);
  if (!state.cluster_id || !own) return; // the node is loading
  const before = seen ? null : stored.load('events');
  if (before?.seen.cluster === state.cluster_id && before.seen.node === state.node) {
    seen = before.seen;
    add(...before.events);
  }
  if (seen && seen.run !== own.run_id) noteAbsence(Date.parse(own.started_at));
  seen = {cluster: state.cluster_id, node: state.node, run: own.run_id, at: state.at};
  stored.save('events', {seen, events});
}

// noteAbsence marks the time between the last sign of a process and the start of the next one.
function noteAbsence(startMs) {
  const at = Math.max(timeOf(seen), ...events.map(timeOf).filter(ms => ms < startMs));
  const text = `${seen.node} was away. This page has not seen what happened until its start.`;
  add({id: `unseen ${seen.run}`, at: new Date(at).toISOString(), kind: 'unseen', level: 'warn', text});
}

function fill(item, e) {
  const part = (tag, properties) => Object.assign(document.createElement(tag), properties);
  Object.assign(item.dataset, {level: e.level, kind: e.kind});
  item.append(
    part('time', {dateTime: e.at, textContent: clock(new Date(e.at))}),
    part('span', {className: 'kind', textContent: e.kind}),
    part('span', {className: 'text', textContent: e.text}));
  if (e.kind === 'leader' && e.leader) item.style.setProperty('--colour', variable(e.leader));
}
