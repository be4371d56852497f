// A card for each member. Its elements are created once and then updated, so that an element keeps the
// focus.

import {bytes, count, duration, latency, setText} from './format.js';
import {variable} from './palette.js';

const cards = new Map();
const rows = [
  ['ops/s', m => count(m.ops)],
  ['p50 · p99', m => `${latency(m.status.latency_p50_us)} · ${latency(m.status.latency_p99_us)}`],
  ['applied', m => count(m.status.applied_index)],
  ['keys', m => `${count(m.status.keys)} · ${bytes(m.status.memory_used_bytes)}`],
  ['full', fullnessText],
  ['not in memory', m => bytes(m.status.memory_cold_bytes ?? 0)],
  ['log', m => bytes(m.status.wal_bytes)],
  ['snapshot', snapshotText],
  ['disk free', m => bytes(m.status.disk_free_bytes)],
  ['up', m => duration(m.status.uptime_seconds)],
];

function fullnessText(m) {
  const {memory_used_bytes: used, memory_max_bytes: limit} = m.status;
  return limit ? `${Math.floor(100 * used / limit)} % of ${bytes(limit)}` : 'no limit';
}

function snapshotText(m) {
  if (m.status.snapshot_running) return 'in progress';
  if (!m.status.snapshot_index) return 'none';
  if (!m.status.snapshot_at) return `index ${count(m.status.snapshot_index)}`;
  return duration((Date.now() - new Date(m.status.snapshot_at)) / 1000) + ' ago';
}

function taskText(t) {
  const left = t.seconds_left ? `, ${duration(t.seconds_left)} left` : '';
  const name = t.member ? `${t.task} ${t.member}` : t.task;
  return `${name}: ${bytes(t.done_bytes)} of ${bytes(t.total_bytes)}, ${bytes(Math.round(t.bytes_per_second))}/s${left}`;
}

// update shows the members of a state. The buttons call act(name, member).
export function update(container, state, act) {
  const leader = state.members.find(m => m.id === state.leader);
  for (const m of state.members) {
    if (!cards.has(m.id)) cards.set(m.id, make(container, m, act));
    fill(cards.get(m.id), m, state, leader);
  }
  for (const [id, card] of cards) {
    if (!state.members.some(m => m.id === id)) {
      card.root.remove();
      cards.delete(id);
    }
  }
}

// forget shows that the roles are unknown, until the next update.
export function forget() {
  for (const card of cards.values()) {
    card.root.dataset.state = 'unknown';
    setText(card.pill, 'unknown');
    card.transfer.disabled = card.snapshot.disabled = true;
  }
}

function make(container, m, act) {
  const root = document.getElementById('card').content.firstElementChild.cloneNode(true);
  const find = selector => root.querySelector(selector);
  const card = {
    root, pill: find('.pill'), addr: find('.addr'), lag: find('.lag'), bar: find('.bar i'), lagText: find('.lag span'),
    trouble: find('.trouble'), transfer: find('.transfer'), snapshot: find('.snapshot'), values: [],
  };
  root.id = 'member-' + m.id;
  root.style.setProperty('--colour', variable(m.id));
  setText(find('h3'), m.id);
  find('h3').title = m.id;
  for (const [name] of rows) {
    const term = document.createElement('dt');
    const value = document.createElement('dd');
    setText(term, name);
    find('dl').append(term, value);
    card.values.push(value);
  }
  card.transfer.addEventListener('click', () => act('transfer', card.member));
  card.snapshot.addEventListener('click', () => act('snapshot', card.member));
  container.append(root);
  return card;
}

// condition returns the role of a member, or why it is unknown. A silent member is connected to this
// node but does not answer it.
export function condition(m, state) {
  if (m.answers === 'yes') return m.status.role;
  if (m.answers === 'not_asked') return m.id === state.leader ? 'leader' : 'asking';
  return m.link ? 'silent' : 'down';
}

const labels = {
  leader: 'leader', follower: 'follower', candidate: 'candidate', learner: 'learner', asking: 'asking…', silent: 'no answer', down: 'down',
};

function fill(card, m, state, leader) {
  card.member = m;
  const what = condition(m, state);
  card.root.dataset.state = what;
  const changes = m.kind === 'joining' && what === 'learner' || m.kind === 'leaving' && what === 'follower';
  setText(card.pill, changes ? m.kind : labels[what] ?? what);
  setText(card.addr, m.addr);
  rows.forEach(([, text], i) => setText(card.values[i], m.status ? text(m) : '–'));
  lag(card, m, what, leader);
  const tasks = m.answers === 'yes' ? m.status.tasks ?? [] : [];
  const problems = m.answers === 'yes' ? m.status.problems ?? [] : [];
  const trouble = [troubleText(m, what, state), ...problems.map(p => `${p.name}: ${p.text}`), ...tasks.map(taskText)].filter(Boolean).join(' · ');
  card.trouble.hidden = !trouble;
  setText(card.trouble, trouble);
  setText(card.transfer, what === 'leader' ? 'Transfer' : 'Make leader');
  const off = state.actions === 'off';
  card.transfer.disabled = off || what !== 'leader' && (what !== 'follower' || m.kind !== 'voter') || state.members.length < 2;
  card.snapshot.disabled = off || m.answers !== 'yes' || m.status.snapshot_running;
  card.transfer.title = card.snapshot.title = off ? 'Actions are off: set --http-token' : '';
}

// lag compares the log of a member with that of the leader. The bar is full while at most a few entries
// are missing, and shrinks by a fifth for each power of ten.
function lag(card, m, what, leader) {
  const behind = entriesBehind(m, leader);
  let text = '';
  if (what === 'leader') text = `log up to ${count(m.status?.last_index)}`;
  else if (what === 'down' || what === 'silent') text = m.status ? `last answer ${duration(m.age_ms / 1000)} ago` : 'no answer yet';
  else if (behind == null) text = 'no leader to compare with';
  else if (behind === 0) text = `has all entries of ${leader.id}`;
  else text = `${count(behind)} behind ${leader.id}`;
  setText(card.lagText, text);
  const share = what === 'down' || what === 'silent' ? 0 : what === 'leader' || behind === 0 ? 1 : behind == null ? 0 : Math.max(0, 1 - Math.log10(1 + behind / 10) / 5);
  card.bar.style.width = `${100 * share}%`;
}

export function entriesBehind(m, leader) {
  if (!leader?.status || leader.answers !== 'yes') return null;
  const has = m.match || (m.answers === 'yes' ? m.status.last_index : 0);
  return has ? Math.max(0, leader.status.last_index - has) : null;
}

const failing = {leader: 'knows no leader', caught_up: 'has not caught up', disk: 'the disk is almost full'};

function troubleText(m, what, state) {
  if (what === 'silent') return `No answer at ${m.addr}, but ${state.node} is connected to it: ${m.error}`;
  if (what === 'down') return m.error;
  if (m.status && !m.status.ready) {
    const checks = (m.status.not_ready ?? []).map(text => text.split(':')[0]);
    return 'Not ready: ' + checks.map(name => failing[name] ?? name).join(', ');
  }
  return '';
}
