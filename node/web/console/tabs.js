// The tabs. The URL names the one that is shown.

const byId = id => document.getElementById(id);
const pages = {cluster: byId('page'), keys: byId('keys-tab'), indexes: byId('indexes-tab')};
const listeners = {};

const current = () => location.hash.match(/^#(keys|indexes)($|\/)/)?.[1] ?? 'cluster';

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
