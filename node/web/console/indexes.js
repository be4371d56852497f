// The tab with the indexes: their list, and the hits of a query.

import * as api from './api.js';
import * as bytes from './bytes.js';
import * as login from './login.js';
import * as tabs from './tabs.js';
import {Pager, follower, updateRows} from './follow.js';
import {count, setText} from './format.js';

const byId = id => document.getElementById(id);
const list = byId('index-list');
const plural = (n, word) => `${count(n)} ${word}${n === 1 ? '' : 's'}`;
const put = (element, preview, isName) => bytes.show(element, bytes.fromPreview(preview), {cut: preview.cut, isName});
const add = (parent, tag) => parent.appendChild(document.createElement(tag));

let chosen = null; // the name of an index
let query = '';

// Neither is repeated by itself, because a query may be costly.
const reloadIndexes = follower(loadIndexes);
const reloadHits = follower(loadHits);
const indexPager = new Pager(byId('index-pager'), reloadIndexes);
const hitPager = new Pager(byId('hit-pager'), reloadHits);

async function loadIndexes(signal) {
  const {page, problem} = await api.indexes(indexPager.cursor, signal);
  if (signal.aborted) return 0;
  note('index-note', problem, page?.indexes.length === 0 ? 'There is no index that you may read. FT.CREATE makes one.' : '');
  showIndexes(page?.indexes ?? []);
  indexPager.show(page?.next);
  const rows = [...list.children].filter(row => !row.disabled);
  choose(rows.find(row => row.entry.name === chosen) ?? rows[0]);
  return 0;
}

function note(id, problem, text) {
  setText(byId(id), problem ? api.sentence(problem.message) : text);
  byId(id).classList.toggle('error', Boolean(problem));
}

function showIndexes(indexes) {
  const entries = indexes.map((index, id) => ({index, id, name: bytes.fromPreview(index.name), version: JSON.stringify(index)}));
  updateRows(list, entries, () => byId('key-row').content.firstElementChild.cloneNode(true), (row, {index}) => {
    put(row.querySelector('.name'), index.name, true);
    setText(row.querySelector('.type'), summary(index));
    row.disabled = Boolean(index.name.cut);
  }, false);
}

function summary({documents, failures, backfill}) {
  return [
    documents != null && plural(documents, 'document'),
    failures && plural(failures, 'failure'),
    backfill != null && `${Math.floor(100 * backfill)} % of the keys seen`,
  ].filter(Boolean).join(', ');
}

// choose takes a row of the list, or undefined.
function choose(row) {
  const name = row?.entry.name ?? null;
  if (name !== chosen) hitPager.turn(['']);
  chosen = name;
  for (const other of list.children) other.setAttribute('aria-current', other === row);
  byId('hits').hidden = !row;
  byId('index-name').replaceChildren();
  byId('index-fields').replaceChildren();
  showHits([]);
  note('hit-note', null, 'Searching…');
  if (row) put(byId('index-name'), row.entry.index.name, true);
  for (const field of row?.entry.index.fields ?? []) {
    const item = add(byId('index-fields'), 'span');
    const name = Object.assign(add(item, 'span'), {className: 'bytes'});
    bytes.show(name, '@' + bytes.fromPreview(field.name), {cut: field.name.cut, isName: true});
    item.append(' ' + field.type);
  }
  reloadHits();
}

async function loadHits(signal) {
  if (chosen === null) return 0;
  const {page, problem} = await api.query(chosen, query, hitPager.cursor, signal);
  if (signal.aborted) return 0;
  note('hit-note', problem, page?.total ? plural(page.total, 'hit') : 'No document matches.');
  showHits(page?.hits ?? []);
  hitPager.show(page?.next);
  return 0;
}

function showHits(hits) {
  const entries = hits.map((hit, id) => ({hit, id, version: JSON.stringify(hit)}));
  updateRows(byId('hit-list'), entries, () => document.createElement('li'), (row, {hit}) => {
    row.replaceChildren();
    const link = add(row, 'a');
    put(link, hit.name, true);
    if (!hit.name.cut) link.href = `#keys/0/${bytes.forURL(bytes.fromPreview(hit.name))}`;
    const fields = add(row, 'div');
    hit.fields?.forEach((part, i) => put(add(fields, i % 2 ? 'span' : 'b'), part, i % 2 === 0));
    if (hit.cut) fields.append('(more fields)');
  }, false);
}

list.onclick = event => {
  const row = event.target.closest('button');
  if (row) choose(row);
};

byId('query-form').onsubmit = event => {
  event.preventDefault();
  query = bytes.fromText(byId('query').value);
  hitPager.turn(['']);
  reloadIndexes();
};

login.onLogin(() => {
  showIndexes([]);
  choose(undefined);
  indexPager.turn(['']);
  if (!byId('indexes-tab').hidden) reloadIndexes();
});

tabs.onShow('indexes', reloadIndexes);
