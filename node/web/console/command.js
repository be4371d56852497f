// The tab with the box for a command. A line may have a password, so the history is stored nowhere.

import * as api from './api.js';
import * as bytes from './bytes.js';
import * as confirm from './confirm.js';
import * as login from './login.js';
import * as tabs from './tabs.js';
import {format} from './reply.js';
import {session} from './session.js';

const byId = id => document.getElementById(id);
const input = byId('command');
const replies = byId('replies');
const maxReplies = 50;
// The commands whose reply is a text for people.
const showsText = /^(info|lolwut|client +list|cluster +(info|nodes)|(memory|latency) +(doctor|graph|malloc-stats))\b/i;

let history = ['']; // newest first, after the line that is being typed
let position = 0;
let isRunning = false; // commands run in the order in which they were typed

async function run(db, line) {
  const item = document.createElement('li');
  const prompt = item.appendChild(document.createElement('b'));
  const output = item.appendChild(document.createElement('div'));
  bytes.show(prompt, bytes.fromText(`${session.node}${db ? `[${db}]` : ''}> ${line}`), {isName: true});
  note(output, 'remark', 'Waiting…');
  replies.prepend(item);
  replies.children[maxReplies]?.remove();

  let result = await api.command(db, line);
  if (result.status === 428) {
    const question = {
      title: 'Run this command?', subject: bytes.fromText(line), button: 'Run',
      text: `${session.node} runs it in database ${db}. It may change something, and this cannot be undone.`,
    };
    if (!await confirm.ask(question)) return note(output, 'remark', 'The command was not run.');
    result = await api.change(db, line);
  }
  if (result.problem) return note(output, 'error', `(error) ${api.failure(result)}`);
  const {text, isCut} = format(result.reply, showsText.test(line));
  output.className = result.reply?.type === '-' ? 'error' : '';
  bytes.show(output, text, {cut: isCut || result.isCut});
}

function note(element, className, textContent) {
  Object.assign(element, {className, textContent});
}

byId('command-form').onsubmit = async event => {
  event.preventDefault();
  const line = input.value.trim();
  if (!line || isRunning) return;
  history = ['', line, ...history.slice(1).filter(earlier => earlier !== line)];
  position = 0;
  input.value = '';
  isRunning = true;
  await run(Number(byId('command-db').value), line).finally(() => isRunning = false);
};

// The box is a textarea, because an input would join pasted lines to one command. The node refuses them.
input.onbeforeinput = event => {
  if (event.inputType !== 'insertLineBreak') return;
  event.preventDefault();
  input.form.requestSubmit();
};

input.onkeydown = event => {
  const to = position + {ArrowUp: 1, ArrowDown: -1}[event.key];
  if (history[to] === undefined) return;
  event.preventDefault();
  if (position === 0) history[0] = input.value;
  position = to;
  input.value = history[to];
};

login.onLogin(() => input.focus());
tabs.onShow('command', () => input.focus());
