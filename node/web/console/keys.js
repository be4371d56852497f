// The tab with the keys: the search and its results.

import * as api from './api.js';
import * as bytes from './bytes.js';
import * as login from './login.js';
import * as tabs from './tabs.js';
import * as value from './value.js';
import {Pager, follower, updateRows} from './follow.js';
import {count, setText} from './format.js';

const byId = id => document.getElementById(id);
const list = byId('key-list');
const enoughKeys = 100;
const order = new Intl.Collator('en', {numeric: true});

let query = {db: 0, match: '*'};
let isNew = true; // the list does not show this query yet

const reload = follower(load);
const pager = new Pager(byId('key-pager'), restart);

function restart() {
  isNew = true;
  reload();
}

// parts splits the text of the search. \xNN is a byte, and a backslash before one of \*?[] takes its meaning away.
// Such a part is literal, and so is any other backslash, as in App\Models.
function parts(text) {
  return Array.from(bytes.fromText(text).matchAll(/\\x([0-9a-fA-F]{2})|\\([\\*?[\]])|./gs), ([all, code, escaped]) => ({
    byte: code ? String.fromCharCode(parseInt(code, 16)) : escaped ?? all, isLiteral: all[0] === '\\',
  }));
}

const hasStar = text => parts(text).some(part => part.byte === '*' && !part.isLiteral);

// patternOf takes a text with * as a pattern. Another one may be anywhere in the name, and its brackets are plain.
function patternOf(text) {
  const isPattern = hasStar(text);
  const pattern = parts(text).map(({byte, isLiteral}) => isLiteral || byte === '[' && !isPattern ? '\\' + byte : byte).join('');
  return isPattern ? pattern : text ? `*${pattern}*` : '*';
}

function search() {
  if (!byId('db').validity.valid) return;
  const db = Number(byId('db').value);
  if (db !== query.db) close();
  query = {db, match: patternOf(byId('pattern').value)};
  pager.turn([''], restart);
}

// load goes on until it has enough keys, because a response may have none.
async function load(signal) {
  const found = [];
  for (let cursor = pager.cursor, requests = 1; ; requests++) {
    const {status, page, problem} = await api.search(query.db, query.match, cursor, signal);
    if (signal.aborted) return 0;
    if (problem) return fail(status, problem, found) ? requests : 0;
    openLink();
    byId('db').max = page.databases - 1;
    showDatabases(page.in_use ?? []);
    found.push(...page.keys);
    cursor = page.next;
    const isDone = !cursor || found.length >= enoughKeys;
    if (isDone || isNew) showKeys(found);
    if (isDone) {
      pager.show(cursor);
      note(summary(found.length, page.total, cursor || pager.cursor));
      isNew = false;
      return requests;
    }
    if (isNew) note(`Searching… ${count(found.length)} so far`);
  }
}

// showDatabases offers the other databases that have keys.
function showDatabases(inUse) {
  const entries = inUse.filter(d => d.db !== query.db).map(d => ({...d, id: d.db, version: d.keys}));
  updateRows(byId('databases'), entries, () => Object.assign(document.createElement('button'), {type: 'button'}), (button, {db, keys}) => {
    setText(button, `${db} has ${count(keys)} ${keys === 1 ? 'key' : 'keys'}`);
    button.onclick = () => {
      byId('db').value = db;
      search();
    };
  }, false);
  byId('databases').hidden = entries.length === 0;
}

function summary(shown, total, hasPages) {
  if (total === 0) return `Database ${query.db} is empty. Keys appear here when you write them.`;
  if (shown === 0) return pager.cursor ? 'No more keys match.' : 'No key matches.';
  const of = total > shown ? ` of ${count(total)}` : '';
  return `${count(shown)}${of} ${shown === 1 && !of ? 'key' : 'keys'}${hasPages ? ' on this page. Each page has keys from all over the alphabet.' : ''}`;
}

function note(text, isError = false) {
  setText(byId('key-note'), text);
  byId('key-note').classList.toggle('error', isError);
}

// fail returns whether another try may help. A wrong password is not repeated.
function fail(status, problem, found) {
  const mayPass = status === 0 || status >= 500;
  if (isNew || !mayPass) showKeys(found);
  if (!mayPass) showDatabases([]);
  if (problem.code === 'NOPERM') openLink();
  note(api.sentence(problem.message) + (problem.code === 'NOPERM' ? ' To open a key, type its name and press Enter.' : ''), true);
  return mayPass;
}

function showKeys(found) {
  const entries = found.map((k, i) => {
    const key = bytes.fromPreview(k.name);
    return {id: k.name.cut ? i : key, key, cut: k.name.cut, type: k.title ?? k.type, version: `${k.type} ${k.version} ${k.name.cut && key}`};
  }).sort((a, b) => order.compare(a.key, b.key));
  updateRows(list, entries, () => byId('key-row').content.firstElementChild.cloneNode(true), (row, e) => {
    bytes.show(row.querySelector('.name'), e.key.slice(0, 1000), {cut: e.cut || e.key.length > 1000, isName: true});
    setText(row.querySelector('.type'), e.type ?? '');
    row.disabled = Boolean(e.cut);
  }, !isNew);
  markOpen();
}

// markOpen also makes the list one stop for the Tab key.
function markOpen() {
  const rows = [...list.children].filter(row => !row.disabled);
  const open = rows.find(row => value.isOpen(query.db, row.entry.key));
  for (const row of rows) {
    row.setAttribute('aria-current', row === open);
    row.tabIndex = row === (open ?? rows[0]) ? 0 : -1;
  }
}

function open(key) {
  byId('value-link').href = `#keys/${query.db}/${bytes.forURL(key)}`;
  tabs.setPlace(byId('value-link').hash);
  value.open(query.db, key, reload);
  markOpen();
}

function close() {
  tabs.setPlace('#keys');
  value.close();
}

// link returns the key that the place names, as in #keys/0/user%3a1, or null.
function link() {
  const [, db, name] = tabs.place.match(/^#keys\/(\d+)\/(.*)$/) ?? [];
  return db ? {db: Number(db), key: bytes.fromURL(name)} : null;
}

// openLink is called when the user may read, because a link may need a login first.
function openLink() {
  const {db, key} = link() ?? {};
  if (db === query.db && !value.isOpen(db, key)) open(key);
}

list.onclick = event => {
  const row = event.target.closest('button');
  if (!row) return;
  open(row.entry.key);
  if (event.isTrusted) byId('value').scrollIntoView({block: 'nearest'});
};

byId('keys-tab').onkeydown = event => {
  const rows = [...list.children].filter(row => !row.disabled);
  const at = rows.indexOf(event.target);
  if (at < 0 && (event.target !== byId('pattern') || event.key !== 'ArrowDown')) return;
  const to = {ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: rows.length - 1}[event.key];
  if (to === undefined) return;
  event.preventDefault();
  (to < 0 ? byId('pattern') : rows[to])?.focus();
  rows[to]?.click();
};

document.addEventListener('keydown', event => {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target.closest('input, textarea, dialog')) return;
  event.preventDefault();
  if (byId('keys-tab').hidden) tabs.go('#keys');
  byId('pattern').focus();
  byId('pattern').select();
});

let typing;
byId('search').oninput = event => {
  if (event.target === byId('follow')) return;
  clearTimeout(typing);
  typing = setTimeout(search, 200);
};

byId('search').onsubmit = event => {
  event.preventDefault();
  clearTimeout(typing);
  search();
  const text = byId('pattern').value;
  if (text && !hasStar(text)) open(parts(text).map(part => part.byte).join(''));
};

login.onLogin(() => {
  value.close();
  showKeys([]);
  if (byId('keys-tab').hidden) return;
  search();
  byId('pattern').focus();
});

tabs.onShow('keys', wasHidden => {
  const linked = link();
  if (linked && linked.db !== query.db) {
    value.close();
    byId('db').value = linked.db;
    query = {...query, db: linked.db};
    pager.turn([''], restart);
  } else if (linked || wasHidden) {
    reload();
  }
});
