// The console shows one stream of events from the node that serves this page.

import * as actions from './actions.js';
import * as api from './api.js';
import * as cards from './cards.js';
import * as charts from './charts.js';
import './clients.js';
import './command.js';
import './focus.js';
import './indexes.js';
import './keys.js';
import * as log from './log.js';
import './slowlog.js';
import * as strip from './strip.js';
import {count, duration, latency, setText} from './format.js';
import {colourIndex} from './palette.js';
import {session} from './session.js';

const byId = id => document.getElementById(id);
const staleAfterMs = 3500;
const reopenMs = 2000;

let state = null;     // the newest
let heardAt = 0;      // when it arrived, by the clock of the browser
let openedAt = Date.now();
let source = null;
let isBroken = false; // the stream has ended, and no state has arrived since

function open() {
  source = new EventSource('/events');
  source.addEventListener('history', e => charts.merge(JSON.parse(e.data) ?? []));
  source.addEventListener('sample', e => charts.add(JSON.parse(e.data)));
  source.addEventListener('event', e => log.add({...JSON.parse(e.data), id: e.lastEventId}));
  source.addEventListener('state', e => {
    state = JSON.parse(e.data);
    heardAt = Date.now();
    isBroken = false;
    charts.store(state.cluster_id);
    show();
    log.store(state);
  });
  // The browser reconnects by itself, except after an error response.
  source.addEventListener('error', () => {
    if (source.readyState === EventSource.CLOSED) setTimeout(open, reopenMs);
    isBroken = true;
    health();
  });
}

function show() {
  state.members.forEach(m => colourIndex(m.id)); // assigns colours in the order of the members
  setText(byId('cluster'), state.cluster_id.slice(0, 8));
  const self = state.members.find(m => m.id === state.node);
  setText(byId('version'), `served by ${state.node}` + (self?.status ? `, redoubt ${self.status.version}` : ''));
  document.title = `${state.leader ? state.leader + ' leads' : 'no leader'} · redoubt`;
  document.body.dataset.actions = session.actions = state.actions;
  session.node = state.node;
  summary();
  cards.update(byId('cards'), state, (name, member) => actions.ask(name, member, state, cluster => {
    state = cluster;
    heardAt = Date.now();
    show();
  }));
  if (!byId('page').hidden) charts.draw(state.members.map(m => m.id));
  drawStrip();
  health();
}

// drawStrip uses the clock of the node, as the events do.
function drawStrip() {
  if (!state || isBroken || Date.now() - heardAt > staleAfterMs) return;
  const now = new Date(state.at).getTime() + Date.now() - heardAt;
  strip.draw(byId('strip'), byId('strip-axis'), byId('strip-note'), now);
}

function summary() {
  const answering = state.members.filter(m => m.answers === 'yes');
  const asked = state.members.filter(m => m.answers !== 'not_asked');
  const p99 = Math.max(0, ...answering.map(m => m.status.latency_p99_us));
  const most = answering.reduce((a, b) => b.status.applied_index > (a?.status.applied_index ?? -1) ? b : a, null);
  const values = {
    leader: state.leader || 'none',
    term: count(state.term),
    answering: `${answering.length} of ${asked.length || state.members.length}`,
    ops: count(answering.reduce((sum, m) => sum + (m.ops ?? 0), 0)),
    p99: latency(p99),
    keys: most ? count(most.status.keys) : '–',
  };
  for (const [key, value] of Object.entries(values)) setText(byId('summary').querySelector(`[data-key=${key}]`), value);
  byId('summary').dataset.leader = state.leader ? 'yes' : 'no';
}

// health reports problems, and whether this page is out of date.
function health() {
  const silentMs = Date.now() - (heardAt || openedAt);
  const stale = isBroken || silentMs > staleAfterMs;
  if (stale) forget();
  if (stale === byId('others').hidden) showOthers(stale);
  byId('page').classList.toggle('stale', stale);
  const live = byId('live');
  live.dataset.state = stale ? 'lost' : heardAt ? 'live' : 'waiting';
  setText(live.lastElementChild, stale ? 'lost' : heardAt ? 'live' : 'connecting');
  const text = stale ? lostText(silentMs) : state ? trouble() : '';
  byId('banner').hidden = !text;
  byId('banner').dataset.level = stale ? 'lost' : 'warn';
  setText(byId('banner').firstElementChild, text);
}

// forget removes each claim that a member is alive.
function forget() {
  cards.forget();
  for (const figure of byId('summary').querySelectorAll('b')) setText(figure, '–');
  document.title = 'no answer · redoubt';
}

// showOthers links to the consoles of the other members. Their ports are a guess: they are as far from the ports for
// clients as that of this node.
function showOthers(isShown) {
  const portOf = m => Number(m.addr.split(':').at(-1));
  const self = state?.members.find(m => m.id === state.node);
  const others = isShown && self ? state.members.filter(m => m !== self) : [];
  byId('others').hidden = !isShown;
  byId('others').replaceChildren(...others.map(m => {
    const host = m.addr.replace(/\d+$/, portOf(m) + Number(location.port) - portOf(self));
    return Object.assign(document.createElement('a'), {href: `${location.protocol}//${host}/`, textContent: `Console of ${m.id}`});
  }));
}

function lostText(silentMs) {
  const who = state ? state.node : 'The node';
  const since = heardAt ? `The figures are from ${duration(silentMs / 1000)} ago. ` : '';
  return `${who} at ${location.host} does not answer. ${since}Trying again…`;
}

function trouble() {
  const problems = [];
  if (!state.leader) problems.push(`${state.node} knows no leader. Writes wait or are refused.`);
  const idsOf = what => state.members.filter(m => cards.condition(m, state) === what).map(m => m.id);
  const down = idsOf('down');
  const silent = idsOf('silent');
  if (down.length > 0) problems.push(`${down.join(' and ')} ${down.length === 1 ? 'is' : 'are'} down.`);
  if (silent.length > 0) problems.push(`${silent.join(' and ')} ${silent.length === 1 ? 'does' : 'do'} not answer.`);
  const gone = [...down, ...silent];
  if (gone.length > 0) {
    const voters = state.members.filter(m => m.kind === 'voter');
    const spare = Math.floor((voters.length - 1) / 2) - voters.filter(m => gone.includes(m.id)).length;
    problems.push(spare < 0 ? 'There is no majority.' : spare === 0 ? 'Another failure would stop the cluster.' : `The cluster tolerates ${spare} more.`);
  }
  for (const {member, text} of state.alarms ?? []) {
    if (!gone.includes(member)) problems.push(member ? `${text}.` : api.sentence(text));
  }
  return problems.join(' ');
}

setInterval(() => {
  health();
  drawStrip();
}, 500);
open();
