// The value of the open key.

import * as api from './api.js';
import * as bytes from './bytes.js';
import * as editor from './editor.js';
import {Pager, follower, lightUp, updateRows} from './follow.js';
import * as format from './format.js';
import {indent} from './json.js';

const byId = id => document.getElementById(id);
const {setText} = format;

// The words for the parts of each type. A part without a word does not exist.
const types = {
  string: {title: 'string', value: 'Value'},
  list: {title: 'list', one: 'element', name: 'Index', value: 'Element'},
  hash: {title: 'hash', one: 'field', name: 'Field', value: 'Value'},
  set: {title: 'set', one: 'member', name: 'Member'},
  zset: {title: 'sorted set', one: 'member', name: 'Member', value: 'Score'},
  stream: {title: 'stream', one: 'entry', many: 'entries, newest first', name: 'ID', value: 'Fields'},
  'ReJSON-RL': {title: 'JSON document', value: 'Document', isDocument: true},
  none: {title: 'no such key'},
};

// The other types have a title from the server, and nobody can edit them. They show a text, or a table of properties.
const isText = page => page.items.length === 1 && !page.items[0].name;
const typeOf = page => types[page.type] ??
  {title: page.title, isReadOnly: true, ...(isText(page) ? {} : {name: 'Property', value: 'Value'})};

let opened = null; // {db, key}
let shown = null;  // {db, key, cursor, page, etag, at}
let edited;        // is called after an edit

const reload = follower(load);
const pager = new Pager(byId('value-pager'), reload);

export const isOpen = (db, key) => opened?.db === db && opened.key === key;

export function open(db, key, afterEdit) {
  close();
  opened = {db, key};
  edited = afterEdit;
  bytes.show(byId('value-name'), key, {isName: true});
  byId('value-name').hidden = false;
  byId('value-hint').hidden = true;
  reload();
}

export function close() {
  opened = null;
  clear();
  pager.turn([''], reload);
  byId('value-name').hidden = byId('value-error').hidden = true;
  byId('value-hint').hidden = false;
}

function clear() {
  shown = null;
  byId('value-body').hidden = true;
  byId('value-rows').replaceChildren();
  byId('value-text').replaceChildren();
}

async function load(signal) {
  if (!opened) return 0;
  const place = {...opened, cursor: pager.cursor};
  const isSame = shown?.cursor === place.cursor;
  const hasGroups = shown?.page.type === 'stream'; // they change without a new ETag
  const {status, page, etag, problem} = await api.value(place, isSame && !hasGroups && shown.etag, signal);
  if (signal.aborted) return 0;
  const mayPass = status === 0 || status >= 500;
  if (page) {
    shown = {...place, page, etag, at: performance.now()};
    show(isSame);
  } else if (problem && !mayPass) {
    clear();
  }
  const error = problem?.message ?? shown.page.error;
  byId('value-error').hidden = !error;
  setText(byId('value-error'), error ? api.sentence(error) : '');
  return !problem || mayPass ? 1 : 0;
}

function show(highlight) {
  const {page} = shown;
  const type = typeOf(page);
  byId('value-body').hidden = false;
  byId('value').dataset.type = page.type;
  setText(byId('value-type'), type.title);
  setText(byId('value-size'), sizeOf(page, type));
  const text = !type.name && isText(page) ? page.items[0].value : null;
  byId('value-text').hidden = !text;
  byId('value-table').hidden = !type.name;
  byId('value-edit').hidden = !text || Boolean(type.isReadOnly);
  byId('value-edit').disabled = Boolean(text?.cut);
  byId('value-edit').title = text?.cut ? 'Only the beginning is shown, so it cannot be edited here.' : '';
  byId('value-add').hidden = !type.name || page.type === 'stream' || Boolean(type.isReadOnly);
  byId('value-edits').hidden = page.type === 'none';
  byId('value-new').hidden = page.type !== 'none';
  setText(byId('value-token'), page.token ? `lock, fencing token ${page.token}` : '');
  showText(text, type);
  showGroups(page.groups ?? []);
  if (text && highlight) lightUp(byId('value-text'));
  const heads = byId('value-table').querySelectorAll('th');
  setText(heads[0], type.name ?? '');
  setText(heads[1], type.value ?? '');
  const entries = !type.name ? [] : page.items.map((item, i) => ({
    item, id: page.type + (item.name.cut ? i : JSON.stringify(item.name.data)), version: JSON.stringify({...item, ttl_ms: null}),
  }));
  updateRows(byId('value-rows'), entries, () => byId('value-row').content.firstElementChild.cloneNode(true), fillRow, highlight);
  pager.show(page.next);
  countDown();
}

function showText(text, type) {
  const content = text ? bytes.fromPreview(text) : '';
  const json = indent(content, type.isDocument);
  byId('value-json').hidden = json === null;
  if (content.startsWith('HYLL')) setText(byId('value-type'), 'string: HyperLogLog');
  const isFormatted = json !== null && byId('value-json').firstElementChild.checked;
  if (text) bytes.show(byId('value-text'), isFormatted ? json : content, text);
}

byId('value-json').onchange = () => show(false);

function showGroups(groups) {
  byId('value-groups').hidden = groups.length === 0;
  const entries = groups.map((group, id) => ({group, id, version: JSON.stringify(group)}));
  updateRows(byId('value-groups').tBodies[0], entries, () => document.createElement('tr'), (row, {group}) => {
    row.replaceChildren();
    bytes.show(row.insertCell(), bytes.fromPreview(group.name), {cut: group.name.cut, isName: true});
    for (const n of [group.consumers, group.pending, group.lag]) setText(row.insertCell(), format.count(n));
    setText(row.insertCell(), group.last_delivered_id);
  }, false);
}

function sizeOf(page, type) {
  if (page.size == null) return '';
  if (!type.one) return format.bytes(page.size) + (page.items[0].value.cut ? ', only the beginning is shown' : '');
  return `${format.count(page.size)} ${page.size === 1 ? type.one : type.many ?? type.one + 's'}`;
}

function fillRow(row, {item}) {
  const [name, value] = row.querySelectorAll('div');
  const put = (element, preview, isName) => bytes.show(element, bytes.fromPreview(preview), {cut: preview.cut, isName});
  put(name, item.name, true);
  value.replaceChildren();
  if (item.value) put(value, item.value);
  item.fields?.forEach((part, i) => put(value.appendChild(document.createElement(i % 2 ? 'span' : 'b')), part));
  if (item.cut) value.append('(more fields)');
  const isWhole = !item.name.cut;
  const isReadOnly = Boolean(typeOf(shown.page).isReadOnly);
  row.querySelector('.edit').hidden = !item.value || isReadOnly;
  row.querySelector('.remove').hidden = isReadOnly;
  row.querySelector('.edit').disabled = !isWhole || Boolean(item.value?.cut);
  row.querySelector('.remove').disabled = !isWhole;
}

function countDown() {
  if (!shown) return;
  const left = ms => format.duration((ms - (performance.now() - shown.at)) / 1000);
  const ttl = shown.page.ttl_ms;
  setText(byId('value-ttl'), ttl == null ? '' : ttl < 0 ? 'no expiry' : `expires in ${left(ttl)}`);
  for (const row of byId('value-rows').children) {
    const ms = row.entry.item.ttl_ms;
    setText(row.querySelector('.ttl'), ms >= 0 ? `expires in ${left(ms)}` : '');
  }
}

setInterval(countDown, 500);

// ask opens the editor for the value as it is shown now. Later changes do not reach the editor.
function ask(verb, item, type = shown.page.type) {
  const page = {...shown.page, type};
  editor.ask(verb, {...shown, page}, typeOf(page), item, () => {
    reload();
    edited();
  });
}

byId('value-edit').onclick = () => ask('set', shown.page.items[0]);
byId('value-create').onclick = () => ask('create', null, byId('value-new').firstElementChild.value);
byId('value-add').onclick = () => ask('add');
byId('value-expire').onclick = () => ask('expire');
byId('value-delete').onclick = () => ask('delete');
byId('value-rows').onclick = event => {
  const button = event.target.closest('button');
  if (button) ask(button.matches('.edit') ? 'set' : 'remove', button.closest('tr').entry.item);
};
