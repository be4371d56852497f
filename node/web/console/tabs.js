// The tabs. A place names a tab, and perhaps something in it, as in #keys/0/user%3a1.

import * as login from './login.js';
import {addressOf, tabOf} from './session.js';

const byId = id => document.getElementById(id);
const names = ['keys', 'indexes', 'clients', 'slowlog', 'command'];
const pages = {cluster: byId('page'), ...Object.fromEntries(names.map(name => [name, byId(`${name}-tab`)]))};
const listeners = {};

export let place = '';

const current = () => names.find(name => tabOf(place) === `#${name}`) ?? 'cluster';

// onShow calls listener each time the place is in this tab. It tells whether the tab was hidden before.
export function onShow(tab, listener) {
  listeners[tab] = listener;
  if (tab === current()) listener(true);
}

// setPlace is for a move within a tab.
export function setPlace(to) {
  place = to;
  history.replaceState(null, '', location.pathname + addressOf(to));
}

export function go(to) {
  if (addressOf(to) !== location.hash) history.pushState(null, '', addressOf(to));
  show(to);
}

function show(to) {
  setPlace(to);
  const shown = current();
  const wasHidden = pages[shown].hidden;
  for (const [tab, page] of Object.entries(pages)) {
    page.hidden = tab !== shown;
    byId(`tab-${tab}`).setAttribute('aria-current', tab === shown && 'page');
  }
  listeners[shown]?.(wasHidden);
}

// The browser would put the whole link into its history.
document.addEventListener('click', event => {
  const link = event.target.closest('main a[href^="#"]');
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  go(link.hash);
});

login.onLogin(() => setPlace(place));
addEventListener('hashchange', () => show(location.hash));
show(location.hash);
