// The dialog that confirms a command.

import * as bytes from './bytes.js';
import * as login from './login.js';

const byId = id => document.getElementById(id);
const dialog = byId('confirm');
const token = byId('confirm-token');

// ask resolves to true if the user confirms. subject is bytes.
export async function ask({title, subject, text, button}) {
  byId('confirm-title').textContent = title;
  bytes.show(byId('confirm-subject'), subject, {isName: true});
  byId('confirm-text').textContent = text;
  byId('confirm-ok').textContent = button;
  login.showTokenField(token);
  dialog.returnValue = '';
  dialog.showModal();
  await new Promise(resolve => dialog.onclose = resolve);
  if (dialog.returnValue === 'ok') login.takeToken(token);
  return dialog.returnValue === 'ok';
}

// A double click must not confirm a question that its first click has opened.
byId('confirm-ok').onclick = event => event.detail <= 1;
