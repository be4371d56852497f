// The dialog that changes or deletes a key.

import * as api from './api.js';
import * as bytes from './bytes.js';
import * as login from './login.js';
import {indent} from './json.js';

const byId = id => document.getElementById(id);
const dialog = byId('editor');
const fields = {name: byId('editor-name'), value: byId('editor-value')};
const escaped = byId('editor-escaped');
const ok = byId('editor-ok');
const token = byId('editor-token');
const maxIndentedBytes = 512 << 10; // more would not fit into the body of an edit

let isSaving = false;

// ask runs an edit when the user confirms it. verb is create, set, add, remove, expire or delete. seen is the
// page that the user has seen, and item the part of it that changes.
export function ask(verb, seen, words, item, done) {
  if (isSaving) return dialog.showModal(); // its outcome must not appear in the dialog of another edit
  const form = describe(verb, words.isDocument ? 'json' : seen.page.type, words);
  const name = item?.name ? bytes.fromPreview(item.name) : '';
  const value = verb === 'set' ? bytes.fromPreview(item.value) : '';
  const indented = words.isDocument && bytes.isPlain(value) && indent(value, true);
  // An expiry replaces no value, so it fits any version.
  let etag = verb === 'create' ? null : verb === 'expire' ? '*' : seen.etag;
  prepare(form, seen, item, indented && indented.length < maxIndentedBytes ? indented : value);
  ok.onclick = async event => {
    event.preventDefault();
    if (event.detail > 1) return; // a double click must not confirm a question that its first click has opened
    let typed;
    try {
      typed = {name: form.name ? read(fields.name) : name, value: read(fields.value)};
    } catch (e) {
      return complain(e.message);
    }
    if (verb === 'expire') typed.value = typed.value.trim();
    const what = verb === 'expire' && !typed.value ? 'persist' : form.what;
    login.takeToken(token);
    ok.disabled = isSaving = true;
    byId('editor-error').hidden = true;
    const {status, problem} = await save(verb, seen, item, etag, tag => api.edit(seen, tag, what, typed.name, typed.value));
    isSaving = false;
    done();
    // After an unknown outcome a second try could add an element twice.
    const isUnknown = problem && problem.executed !== 'no';
    ok.disabled = Boolean(isUnknown);
    if (!problem) return dialog.close();
    login.showTokenField(token);
    if (isUnknown) {
      complain(`UNCERTAIN: ${problem.message}. The change may have been made, or may still be made. Look at the key before you try again.`);
    } else if (status === 412 && verb === 'delete') {
      etag = '*';
      ok.textContent = 'Delete anyway';
      complain('The key has changed since it was shown, so the node has refused to delete it.');
      byId('editor-cancel').focus();
    } else if (status === 412) {
      complain('The key has changed since it was shown, so the node has refused the edit. Copy what you need from here, and look at the key again.');
    } else if (problem.repeated) {
      complain(`${api.sentence(problem.message)} If a connection broke, the browser may have sent the edit before. Look at the key before you try again.`);
    } else {
      complain(`${api.sentence(problem.message)} Nothing was changed.`);
    }
  };
}

// save sends an edit. A version belongs to the whole key. So after a conflict it tries again with the
// new version, if the part that the edit replaces is still as the user has seen it. It does not
// for an element of a list, where an index may mean another element now.
async function save(verb, seen, item, etag, send) {
  if (['create', 'delete', 'expire'].includes(verb) || seen.page.type === 'list' && verb !== 'add') return send(etag);
  for (let tries = 1; ; tries++) {
    const result = await send(etag);
    if (result.status !== 412 || tries === 5) return result;
    const now = await api.value(seen);
    if (now.page?.type !== seen.page.type || verb !== 'add' && !hasItem(now.page, item)) return result;
    etag = now.etag;
  }
}

function hasItem(page, item) {
  const content = i => JSON.stringify([i.name, i.value, i.fields]);
  return !item.value?.cut && page.items.some(i => content(i) === content(item));
}

function describe(verb, type, words) {
  const what = `${type}-${verb}`;
  const part = words.one ?? words.value?.toLowerCase();
  return {
    create: {
      what: words.name ? `${type}-add` : `${type}-set`, title: `Create a ${words.title}`, text: 'The key gets no expiry.', button: 'Create',
      name: type !== 'list' && words.name, value: words.value,
    },
    set: {what, title: `Edit the ${type === 'zset' ? 'score' : part}`, text: 'The expiry stays as it is.', button: 'Save', value: words.value},
    add: {
      what, title: type === 'list' ? 'Append an element' : `Add a ${part}`, text: '', button: 'Add',
      name: type !== 'list' && words.name, value: words.value,
    },
    remove: {what, title: `Remove this ${part}?`, text: 'This cannot be undone.', button: 'Remove', destroys: true},
    expire: {
      what: verb, title: 'Change the expiry', text: 'The key is deleted when it expires.', button: 'Save',
      value: 'Seconds from now; empty for no expiry', isNumber: true,
    },
    delete: {what: verb, title: `Delete this ${words.title}?`, text: 'This cannot be undone.', button: 'Delete', destroys: true},
  }[verb];
}

function prepare(form, seen, item, value) {
  byId('editor-title').textContent = form.title;
  byId('editor-text').textContent = form.text;
  bytes.show(byId('editor-key'), seen.key, {isName: true});
  byId('editor-item').hidden = !item?.name;
  if (item?.name) bytes.show(byId('editor-item'), bytes.fromPreview(item.name), {isName: true});
  const removed = form.destroys && item?.value;
  byId('editor-removed').hidden = !removed;
  if (removed) bytes.show(byId('editor-removed'), bytes.fromPreview(removed), removed);
  for (const [part, field] of Object.entries(fields)) {
    field.parentElement.hidden = !form[part];
    field.previousElementSibling.textContent = form[part] || '';
  }
  escaped.checked = !bytes.isPlain(value);
  escaped.parentElement.hidden = Boolean(form.destroys || form.isNumber);
  fields.name.value = '';
  write(fields.value, value);
  const ttl = seen.page.ttl_ms;
  if (form.isNumber && ttl == null) fields.value.value = 'unknown'; // an empty field would remove the expiry
  else if (form.isNumber && ttl >= 0) fields.value.value = Math.max(1, Math.ceil((ttl - (performance.now() - seen.at)) / 1000));
  fields.value.rows = form.isNumber || form.value === 'Score' ? 1 : 8;
  login.showTokenField(token);
  byId('editor-error').hidden = true;
  ok.textContent = form.button;
  ok.disabled = false;
  ok.classList.toggle('danger', Boolean(form.destroys));
  dialog.showModal();
  (form.name ? fields.name : form.value ? fields.value : byId('editor-cancel')).focus();
  if (fields.value.rows === 1) fields.value.select(); // a number is replaced, and not continued
}

const read = (field, isEscaped = escaped.checked) => isEscaped ? bytes.unescape(field.value) : bytes.fromText(field.value);

function write(field, content) {
  field.value = escaped.checked ? bytes.escape(content) : bytes.toText(content);
}

function complain(text) {
  byId('editor-error').textContent = text;
  byId('editor-error').hidden = false;
  if (!dialog.open) dialog.showModal(); // the user must learn of it, even after Escape
}

escaped.onchange = () => {
  try {
    const contents = Object.values(fields).map(field => read(field, !escaped.checked));
    if (!escaped.checked && !contents.every(bytes.isPlain)) throw new Error('These bytes are no plain text.');
    Object.values(fields).forEach((field, i) => write(field, contents[i]));
  } catch (e) {
    escaped.checked = !escaped.checked;
    complain(e.message);
  }
};

byId('editor-cancel').onclick = () => dialog.close();

dialog.onkeydown = event => {
  if (event.key !== 'Enter' || !event.target.matches('textarea') || !(event.ctrlKey || event.metaKey || event.target.rows === 1)) return;
  event.preventDefault();
  ok.click();
};
