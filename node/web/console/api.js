// Requests for keys and commands. The login is only kept until the page is closed.

import {forURL, fromText} from './bytes.js';
import {decode} from './reply.js';

export const session = {
  authorization: '',
  user: '', // who has logged in
  token: '',
  node: '', // that serves the page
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
    if (answer.headers.get('Content-Type') === 'application/octet-stream') {
      return {status, ...decode(new Uint8Array(await answer.arrayBuffer()))};
    }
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

export function cluster() {
  return request('/v1/cluster', {}, {headers: {}});
}

export function slowlog(node) {
  return request('/v1/slowlog', {node: fromText(node)}, {headers: {}});
}

// command gets the status 428 if the line may change something.
export function command(db, line, headers = {}) {
  return request('/v1/command', {db}, {method: 'POST', headers, body: line});
}

// change runs a command that the user has confirmed. The node accepts a ticket once, so a repeat has no effect.
export async function change(db, line) {
  const first = await command(db, line);
  if (first.status !== 428) return first;
  const headers = {'Redoubt-Action': 'command', 'Redoubt-Ticket': first.problem.ticket};
  if (session.token) headers['Redoubt-Token'] = fromText(session.token);
  const result = await command(db, line, headers);
  if (result.problem && result.problem.executed !== 'no') {
    result.problem.message = `UNCERTAIN: ${result.problem.message}. The command may have run, or may still run`;
  }
  return result;
}

// failure returns the text of a problem or of an error reply, and '' after a success.
export function failure({problem, reply}) {
  if (problem) return problem.code === 'ERR' ? `ERR ${problem.message}` : sentence(problem.message);
  return reply?.type === '-' ? reply.text : '';
}

export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + '.';
