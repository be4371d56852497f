// Requests to the node. All have the login of the session.

import {forURL, fromText, toText} from './bytes.js';
import {decode} from './reply.js';
import {end, session} from './session.js';

// The id of an edit has a time, and the clock of the browser may be wrong.
let nodeAheadMs = 0;
let refused;

// onRefusal calls listener when the node has refused the token, or wants a login. It tells whether it was the latter.
export const onRefusal = listener => refused = listener;

// logIn changes the session only if the node accepts the login.
export async function logIn(user, password) {
  if (user.includes(':')) return {problem: {message: 'a user with a colon in the name cannot log in over HTTP'}};
  const authorization = 'Basic ' + btoa(fromText(`${user}:${password}`));
  const result = await send('/v1/login', {}, {headers: {Authorization: authorization}});
  if (!result.problem) Object.assign(session, {user: user || 'default', authorization, token: '', hadAccess: true});
  return result;
}

export const checkLogin = () => request('/v1/login', {}, {headers: {}});

// request is send with the login. It ends the session if that is no longer valid.
async function request(path, parameters, options) {
  const {authorization} = session;
  if (authorization) options.headers.Authorization = authorization;
  const result = await send(path, parameters, options);
  const isAction = 'Redoubt-Action' in options.headers; // the token may admit it, or be what is wrong
  if (result.status !== 401) {
    session.hadAccess ||= !result.problem && !isAction;
  } else if (authorization !== session.authorization) {
    return result; // it was sent before the login
  } else if (isAction) {
    session.token = '';
    refused(false);
    await checkLogin();
  } else if (session.hadAccess) {
    end(authorization ? 'The login is no longer valid.' : 'The node now needs a login.');
  } else {
    refused(true);
  }
  return result;
}

// send never throws. A failure has a problem, as the node would send it. parameters are bytes.
async function send(path, parameters, options) {
  if (session.isOver) await new Promise(() => {}); // the next step of some work must not run as the default user
  const query = Object.entries(parameters).map(([name, value]) => `${name}=${forURL(String(value))}`).join('&');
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

function actionHeaders(name) {
  return {'Redoubt-Action': name, ...session.token && {'Redoubt-Token': fromText(session.token)}};
}

// act runs an action of the cluster. Without a login, the token is the login.
export function act(name, body) {
  const headers = {'Content-Type': 'application/json', ...actionHeaders(name)};
  if (session.token) headers.Authorization = 'Bearer ' + fromText(session.token);
  return request(`/v1/actions/${name}`, {}, {method: 'POST', headers, body: JSON.stringify(body)});
}

// A browser repeats a request by itself if the connection breaks. Because of the id, the repeat gets the
// outcome of the first request. Because of the ticket, a refusal says whether it may be that of a repeat.
// Without an etag the key must be new.
export async function edit({db, key}, etag, what, name = '', value = '') {
  const {page} = await request('/v1/ticket', {}, {method: 'POST', headers: {}});
  const headers = {
    'Content-Type': 'application/json', 'Redoubt-Ticket': page?.ticket ?? 'none', ...actionHeaders('edit'),
    ...etag ? {'If-Match': etag} : {'If-None-Match': '*'},
  };
  const id = [Date.now() + nodeAheadMs, ...crypto.getRandomValues(new Uint32Array(4))].join('-');
  const body = JSON.stringify({id, do: what, name: btoa(name), value: btoa(value)});
  return request('/v1/actions/edit', {db, key}, {method: 'POST', headers, body});
}

export function cluster() {
  return send('/v1/cluster', {}, {headers: {}});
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
  const result = await command(db, line, {...actionHeaders('command'), 'Redoubt-Ticket': first.problem.ticket});
  if (result.problem && result.problem.executed !== 'no') {
    result.problem.message = `UNCERTAIN: ${result.problem.message}. The command may have run, or may still run`;
  }
  return result;
}

// failure returns the text of a problem or of an error reply, and '' after a success.
export function failure({problem, reply}) {
  if (problem) return problem.code === 'ERR' ? `ERR ${problem.message}` : sentence(problem.message);
  return reply?.type === '-' ? toText(reply.text) ?? reply.text : '';
}

export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + '.';
