// The page follows changes by asking again. That needs no feed of changes, and no other right.

const isFollowing = () => document.getElementById('follow').checked && !document.hidden && !document.getElementById('keys-tab').hidden;

// follower returns a function that calls load now, and then again and again. load returns the number of its
// requests, or 0 to stop. The pause is a second for each, so that a search in millions of keys does not
// keep the node busy.
export function follower(load) {
  let running = new AbortController();
  return async () => {
    running.abort();
    const {signal} = running = new AbortController();
    while (!signal.aborted) {
      const requests = await load(signal);
      if (!requests) return;
      await pause(1000 * requests);
      while (!signal.aborted && !isFollowing()) await pause(250);
    }
  };
}

const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

// updateRows makes the children of parent show entries, which have an id and a version. It keeps the
// elements, and with them the focus. With highlight, new and changed ones light up.
export function updateRows(parent, entries, create, fill, highlight) {
  const wanted = new Set(entries.map(e => e.id));
  const rows = new Map();
  for (const row of [...parent.children]) {
    if (wanted.has(row.entry.id)) rows.set(row.entry.id, row);
    else row.remove();
  }
  let next = parent.firstElementChild;
  for (const entry of entries) {
    const row = rows.get(entry.id) ?? create();
    const hasChanged = !row.entry || row.entry.version !== entry.version;
    row.entry = entry;
    if (hasChanged) fill(row, entry);
    if (row === next) next = next.nextElementSibling;
    else parent.insertBefore(row, next);
    if (hasChanged && highlight) lightUp(row);
  }
}

export function lightUp(element) {
  const colour = getComputedStyle(document.documentElement).getPropertyValue('--changed');
  if (!matchMedia('(prefers-reduced-motion: reduce)').matches) element.animate([{backgroundColor: colour, offset: 0}], 1200);
}

// Pager holds the cursors of the pages up to the current one.
export class Pager {
  cursors = [''];
  next = '';

  constructor(element, turned) {
    this.element = element;
    [this.back, this.forward] = element.querySelectorAll('button');
    this.back.onclick = () => this.turn(this.cursors.slice(0, -1), turned);
    this.forward.onclick = () => this.turn([...this.cursors, this.next], turned);
  }

  get cursor() { return this.cursors.at(-1); }

  turn(cursors, turned) {
    this.cursors = cursors;
    this.show('');
    turned?.();
  }

  show(next) {
    this.next = next ?? '';
    this.back.disabled = this.cursors.length === 1;
    this.forward.disabled = !next;
    this.element.hidden = this.back.disabled && this.forward.disabled;
    this.element.querySelector('span').textContent = `page ${this.cursors.length}`;
  }
}
