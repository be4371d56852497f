// Requests for keys. The login is only kept until the page is closed.

import {forURL, fromText} from './bytes.js';

export const session = {
  authorization: '',
  user: '', // who has logged in
  token: '',
  actions: 'off', // what the node needs for an action; see /v1/cluster
};

// The id of an edit has a time, and the clock of the browser may be wrong.
let nodeAheadMs = 0;

export function logIn(user, password) {
  session.user = user || (password ? 'default' : '');
  session.authorization = user || password ? 'Basic ' + btoa(fromText(`${user}:${password}`)) : '';
}

export function logOut() {
  session.authorization = session.user = session.token = '';
}

// request never throws. A failure has a problem, as the node would send it. parameters are bytes.
async function request(path, parameters, options) {
  const query = Object.entries(parameters).map(([name, value]) => `${name}=${forURL(String(value))}`).join('&');
  if (session.authorization) options.headers.Authorization = session.authorization;
  try {
    const answer = await fetch(`${path}?${query}`, {...options, cache: 'no-store'});
    nodeAheadMs = Date.parse(answer.headers.get('Date')) - Date.now() || 0;
    const status = answer.status;
    if (status === 204 || status === 304) return {status};
    const body = await answer.json();
    return answer.ok ? {status, page: body, etag: answer.headers.get('ETag')} : {status, problem: body};
  } catch {
    return {status: 0, problem: {message: 'the node does not answer', executed: 'unknown'}};
  }
}

export function search(db, match, cursor, signal) {
  return request('/v1/search', {db, match, cursor}, {headers: {}, signal});
}

export function value({db, key, cursor}, etag, signal) {
  return request('/v1/value', {db, key, cursor}, {headers: etag ? {'If-None-Match': etag} : {}, signal});
}

export function indexes(cursor, signal) {
  return request('/v1/indexes', {cursor}, {headers: {}, signal});
}

export function query(index, query, cursor, signal) {
  return request('/v1/query', {index, query, cursor}, {headers: {}, signal});
}

// A browser repeats a request by itself if the connection breaks. Because of the id, the repeat gets the
// outcome of the first request. Without an etag the key must be new.
export function edit({db, key}, etag, what, name = '', value = '') {
  const headers = {'Content-Type': 'application/json', 'Redoubt-Action': 'edit', ...etag ? {'If-Match': etag} : {'If-None-Match': '*'}};
  if (session.token) headers['Redoubt-Token'] = fromText(session.token);
  const id = [Date.now() + nodeAheadMs, ...crypto.getRandomValues(new Uint32Array(4))].join('-');
  const body = JSON.stringify({id, do: what, name: btoa(name), value: btoa(value)});
  return request('/v1/actions/edit', {db, key}, {method: 'POST', headers, body});
}

export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + '.';
