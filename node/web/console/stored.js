// What outlasts a reload. It is only for what /events sends to everybody. The browser may forbid storage, and the page
// works without it.

import {session} from './session.js';

export function load(name) {
  try {
    return JSON.parse(localStorage.getItem(name));
  } catch {
    return null;
  }
}

export function save(name, value) {
  try {
    if (!session.isOver) localStorage.setItem(name, JSON.stringify(value));
  } catch {
    // A reload then begins with what the node has.
  }
}
