// The list of events, newest first.

import {clock, setText} from './format.js';
import {variable} from './palette.js';

const maxEvents = 200;
const seen = new Set(); // IDs; after a reconnect the node may send an event again

// add shows an event. It returns false if the event was shown before.
export function add(list, noteElement, id, e) {
  if (seen.has(id)) return false;
  seen.add(id);
  const item = document.createElement('li');
  item.dataset.level = e.level;
  item.dataset.kind = e.kind;
  const time = document.createElement('time');
  time.dateTime = e.at;
  setText(time, clock(new Date(e.at)));
  const kind = document.createElement('span');
  kind.className = 'kind';
  setText(kind, e.kind);
  const text = document.createElement('span');
  text.className = 'text';
  setText(text, e.text);
  item.append(time, kind, text);
  if (e.kind === 'leader' && e.leader) item.style.setProperty('--colour', variable(e.leader));
  list.prepend(item);
  while (list.children.length > maxEvents) list.lastChild.remove();
  setText(noteElement, `as seen by ${e.node}`);
  return true;
}
