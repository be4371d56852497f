// The tabs. The URL names the one that is shown.

const byId = id => document.getElementById(id);
const names = ['keys', 'indexes', 'clients', 'slowlog', 'command'];
const pages = {cluster: byId('page'), ...Object.fromEntries(names.map(name => [name, byId(`${name}-tab`)]))};
const listeners = {};

const current = () => names.find(name => location.hash.split('/')[0] === `#${name}`) ?? 'cluster';

// onShow calls listener each time the URL names this tab. It tells whether the tab was hidden before.
export function onShow(tab, listener) {
  listeners[tab] = listener;
  if (tab === current()) listener(true);
}

export function show() {
  const shown = current();
  const wasHidden = pages[shown].hidden;
  for (const [tab, page] of Object.entries(pages)) {
    page.hidden = tab !== shown;
    byId(`tab-${tab}`).setAttribute('aria-current', tab === shown && 'page');
  }
  listeners[shown]?.(wasHidden);
}

addEventListener('hashchange', show);
show();
