// Replies of commands. A value is null, an array, or an object with its type in RESP2 and its text as bytes.

import {isPlain, toText} from './bytes.js';

const maxLines = 1000;
const maxBytes = 64 << 10;
const escapes = {'\\': '\\\\', '"': '\\"', '\n': '\\n', '\r': '\\r', '\t': '\\t', '\x07': '\\a', '\b': '\\b'};

// decode returns as much as there is of a reply. The node cuts a long one.
export function decode(data) {
  let bytes = '';
  for (let i = 0; i < data.length; i += 8192) bytes += String.fromCharCode(...data.subarray(i, i + 8192));
  let at = 0;
  let isCut = false;

  function take(end) {
    isCut ||= end < 0 || end + 2 > bytes.length;
    const text = bytes.slice(at, end < 0 ? bytes.length : end);
    at = end + 2;
    return text;
  }

  function value() {
    const line = take(bytes.indexOf('\r\n', at));
    const type = line[0];
    const length = Number(line.slice(1));
    if (isCut) return undefined;
    if (type !== '$' && type !== '*') return {type, text: line.slice(1)};
    if (length < 0) return null;
    if (type === '$') return {type, text: take(at + length)};
    const items = [];
    while (items.length < length && !isCut) items.push(value());
    return items.filter(item => item !== undefined);
  }

  const reply = value();
  return {reply, isCut};
}

// format returns the beginning of what redis-cli would print. With isText a string has no quotes.
export function format(reply, isText) {
  const shown = [];
  for (const line of isText && reply?.type === '$' ? reply.text.trimEnd().split(/\r?\n/) : lines(reply)) {
    shown.push(line);
    if (shown.length > maxLines) break;
  }
  const text = shown.slice(0, maxLines).join('\n');
  return {text: beginning(text), isCut: shown.length > maxLines || text.length > maxBytes};
}

// beginning returns up to maxBytes, without half a character of UTF-8 at the end.
function beginning(bytes) {
  return bytes.length <= maxBytes ? bytes : bytes.slice(0, maxBytes + 1).replace(/[\xc0-\xff][\x80-\xbf]{0,3}$|.$/s, '');
}

function* lines(value) {
  if (!Array.isArray(value)) return yield single(value);
  if (value.length === 0) yield '(empty array)';
  const width = String(value.length).length;
  for (const [i, item] of value.entries()) {
    let prefix = `${String(i + 1).padStart(width)}) `;
    for (const line of lines(item)) {
      yield prefix + line;
      prefix = ' '.repeat(prefix.length);
    }
  }
}

function single(value) {
  if (!value) return '(nil)';
  if (value.type === '$') return quote(beginning(value.text));
  return {':': '(integer) ', '-': '(error) ', '+': ''}[value.type] + value.text;
}

// quote writes bytes as redis-cli reads them. UTF-8 stays readable, except for characters that cannot be seen.
export function quote(bytes) {
  const escape = part => part.replace(/./gs, c => escapes[c] ?? '\\x' + c.charCodeAt(0).toString(16).padStart(2, '0'));
  const isText = toText(bytes) !== null;
  const special = isText ? /["\\\0-\x1f\x7f]|[\xc0-\xff][\x80-\xbf]+/g : /["\\]|[^ -~]/g;
  return `"${bytes.replace(special, part => part.length > 1 && isPlain(part) ? part : escape(part))}"`;
}
