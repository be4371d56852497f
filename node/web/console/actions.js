// The two actions, and the dialog that confirms them.

import * as api from './api.js';
import * as login from './login.js';
import {session} from './session.js';

const byId = id => document.getElementById(id);
const dialog = byId('dialog');
const token = byId('dialog-token');
const error = byId('dialog-error');
const ok = byId('dialog-ok');

// ask describes an action and runs it when the user confirms. Then it calls done with the new state of
// the cluster.
export function ask(name, member, state, done) {
  if (state.actions === 'password' && !session.user) return login.ask('Log in first: an action runs with your rights.');
  if (ok.disabled) return dialog.showModal(); // its outcome must not appear in the dialog of another action
  const action = describe(name, member, state);
  byId('dialog-title').textContent = action.title;
  byId('dialog-text').textContent = action.text;
  ok.textContent = action.button;
  error.hidden = true;
  login.showTokenField(token);
  ok.onclick = async event => {
    event.preventDefault();
    if (event.detail > 1) return; // a double click must not confirm a question that its first click has opened
    login.takeToken(token);
    ok.disabled = error.hidden = true;
    const {page, problem} = await api.act(action.path, action.body);
    ok.disabled = false;
    if (problem) return complain(problem);
    dialog.close();
    done(page);
  };
  dialog.showModal();
}

function complain({message, executed}) {
  error.textContent = executed === 'no' ? api.sentence(message) : `UNCERTAIN: ${message}. The action may have been carried out.`;
  error.hidden = false;
  login.showTokenField(token);
  if (!dialog.open) dialog.showModal(); // the user must learn of it, even after Escape
  (token.checkVisibility() ? token : byId('dialog-cancel')).focus();
}

function describe(name, member, state) {
  if (name === 'snapshot') {
    return {
      path: 'snapshot', body: {node: member.id}, button: 'Take snapshot', title: `Snapshot of ${member.id}`,
      text: `${member.id} writes its keyspace to disk and deletes the log entries before it. Clients do not have to wait.`,
    };
  }
  if (member.id === state.leader) {
    return {
      path: 'transfer', body: {}, button: 'Transfer leadership', title: `Transfer leadership from ${member.id}`,
      text: `The most up-to-date voter becomes the leader. Clients wait for a moment.`,
    };
  }
  return {
    path: 'transfer', body: {to: member.id}, button: `Make ${member.id} leader`, title: `Make ${member.id} the leader`,
    text: `${member.id} becomes the leader as soon as it has all log entries. Clients wait for a moment.`,
  };
}
