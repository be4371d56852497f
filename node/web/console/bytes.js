// Keys and values are bytes. Here they are strings with one character for each byte.

const decoder = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true});
// Characters that cannot be seen, or that change how others look. Emoji need the joiner U+200D.
const invisible = /(?:(?![\n\t\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}])+/gu;
const invisibleInName = /(?:(?!\u200d)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}])+/gu;

export function fromText(text) {
  return Array.from(new TextEncoder().encode(text), b => String.fromCharCode(b)).join('');
}

// fromPreview returns the bytes of a name or value in a response.
export function fromPreview({data}) {
  return typeof data === 'string' ? fromText(data) : atob(data.base64);
}

// toText returns null if the bytes are not UTF-8.
export function toText(bytes) {
  try {
    return decoder.decode(Uint8Array.from(bytes, c => c.charCodeAt(0)));
  } catch {
    return null;
  }
}

// isPlain reports whether a text field returns these bytes unchanged. It would turn CR LF into LF.
export function isPlain(bytes) {
  return toText(bytes)?.search(invisible) === -1;
}

const hex = (bytes, prefix) => Array.from(bytes, c => prefix + c.charCodeAt(0).toString(16).padStart(2, '0')).join('');

export const forURL = bytes => bytes.replace(/[^\w.*-]+/g, run => hex(run, '%'));

export const fromURL = text => text.replace(/%([0-9a-f]{2})/gi, (_, code) => String.fromCharCode(parseInt(code, 16)));

// escape writes bytes as ASCII, with \xNN and \\. unescape reverses that.
export function escape(bytes) {
  return bytes.replace(/\\|[^ -~]/g, c => c === '\\' ? '\\\\' : hex(c, '\\x'));
}

export function unescape(text) {
  return fromText(text).replace(/\\(x[0-9a-fA-F]{2}|\\)?/g, (_, code) => {
    if (!code) throw new Error('After a backslash there must be another one, or x and two hexadecimal digits.');
    return code === '\\' ? code : String.fromCharCode(parseInt(code.slice(1), 16));
  });
}

// show puts bytes into an element, always as text. Escaped bytes have another colour, so that the byte 0
// differs from the text \x00.
export function show(element, bytes, {cut = false, isName = false} = {}) {
  const text = toText(bytes);
  const parts = [];
  const mark = (className, textContent) => parts.push(Object.assign(document.createElement('span'), {className, textContent}));
  const runs = [...text?.matchAll(isName ? invisibleInName : invisible) ?? []];
  if (text === null || runs.length > 200) {
    mark('escaped', escape(bytes));
  } else {
    let at = 0;
    for (const run of runs) {
      parts.push(text.slice(at, run.index));
      mark('escaped', escape(fromText(run[0])));
      at = run.index + run[0].length;
    }
    parts.push(text.slice(at));
  }
  if (cut) mark('remark', bytes ? ' … (only the beginning)' : '(too long to show)');
  else if (!bytes) mark('remark', '(empty)');
  element.replaceChildren(...parts);
}
