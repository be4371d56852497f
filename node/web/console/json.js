// Indents JSON. Only the spaces change: JSON.stringify would round long numbers and drop repeated names.

const token = /"(?:[^"\\]|\\.?)*"?|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
const maxDepth = 32; // deeper levels get no more spaces, so that the result stays small

// indent returns null unless the text is an object or an array. Of a document, the beginning is enough.
export function indent(text, isDocument) {
  if (!/^\s*[{[]/.test(text) || !isDocument && !isValid(text)) return null;
  let depth = 0;
  const newLine = () => '\n' + '  '.repeat(Math.min(depth, maxDepth));
  return text.match(token).map(t => {
    if (t === '{' || t === '[') depth++;
    if (t === '}' || t === ']') depth--;
    if (t === '{' || t === '[' || t === ',') return t + newLine();
    if (t === '}' || t === ']') return newLine() + t;
    return t === ':' ? ': ' : t;
  }).join('');
}

function isValid(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
