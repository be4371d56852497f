// The login. The tabs with data share it.

import * as api from './api.js';
import {setText} from './format.js';

const byId = id => document.getElementById(id);
const listeners = [];

let isWanted = false; // the user has asked for the form

// onChange calls listener after each login and logout, and tells which of the two it was.
export const onChange = listener => listeners.push(listener);

// moveTo puts the button into the form of a tab, and the form for the login below that.
export function moveTo(form) {
  if (form.contains(byId('login-button'))) return;
  form.append(byId('login-name'), byId('login-button'));
  form.after(byId('login'));
}

// show hides the form, unless a login is needed or wanted.
export function show(isNeeded) {
  const {user} = api.session;
  const hasForm = isNeeded || isWanted;
  byId('login').hidden = !hasForm;
  byId('login-button').hidden = hasForm && !user;
  setText(byId('login-button'), user ? 'Log out' : 'Log in');
  setText(byId('login-name'), user && `Logged in as ${user}`);
}

function changed(isLogin) {
  isWanted = false;
  show(false);
  for (const listener of listeners) listener(isLogin);
}

byId('login-button').onclick = () => {
  if (api.session.user) {
    api.logOut();
    changed(false);
    return;
  }
  isWanted = true;
  show(true);
  byId('login-user').focus();
};

byId('login').onsubmit = event => {
  event.preventDefault();
  api.logIn(byId('login-user').value, byId('login-password').value);
  byId('login-password').value = '';
  changed(true);
};
