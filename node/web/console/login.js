// The login. It counts for all tabs and actions.

import * as api from './api.js';
import {setText} from './format.js';
import {hasSecrets, logOut, session} from './session.js';

const byId = id => document.getElementById(id);
const form = byId('login');
const listeners = [];
const checkEveryMs = 2000;

// onLogin calls listener after a login. There is no such thing for a logout; see session.js.
export const onLogin = listener => listeners.push(listener);

// ask shows the form, and says why.
export function ask(why) {
  form.hidden = false;
  setText(byId('login-note'), why);
  byId('login-user').focus();
}

function showUser() {
  setText(byId('login-button'), hasSecrets() ? 'Log out' : 'Log in');
  setText(byId('login-name'), session.user && `Logged in as ${session.user}`);
}

// showTokenField prepares the field of a dialog. The token is asked for once, and then belongs to the session.
export function showTokenField(field) {
  field.value = '';
  field.parentElement.hidden = session.actions !== 'token' || Boolean(session.token);
}

export function takeToken(field) {
  session.token ||= field.value;
  field.value = '';
  showUser();
}

api.onRefusal(needsLogin => {
  showUser();
  if (needsLogin && form.hidden) ask('');
});

// watch notices the loss of the login, also in a tab that sends no requests.
async function watch() {
  await api.checkLogin();
  setTimeout(watch, checkEveryMs);
}

byId('login-button').onclick = () => {
  form.reset();
  if (hasSecrets()) logOut();
  else if (form.hidden) ask('');
  else form.hidden = true;
};

form.onsubmit = async event => {
  event.preventDefault();
  const button = form.querySelector('button');
  const password = byId('login-password');
  button.disabled = true;
  const result = await api.logIn(byId('login-user').value, password.value);
  button.disabled = false;
  password.value = '';
  setText(byId('login-note'), api.failure(result));
  if (result.problem) return password.focus();
  form.hidden = true;
  showUser();
  setTimeout(watch, checkEveryMs);
  for (const listener of listeners) listener();
};

if (session.notice) ask(session.notice);
