// The two actions, and the dialog that confirms them.

const dialog = document.getElementById('dialog');
const title = document.getElementById('dialog-title');
const text = document.getElementById('dialog-text');
const secretBox = document.getElementById('dialog-secret');
const secretInput = secretBox.querySelector('input');
const error = document.getElementById('dialog-error');
const ok = document.getElementById('dialog-ok');

let secret = ''; // the password or token; only kept until the page is closed

// ask describes an action and runs it when the user confirms. Then it calls done with the new state of
// the cluster.
export function ask(name, member, state, done) {
  const action = describe(name, member, state);
  title.textContent = action.title;
  text.textContent = action.text;
  ok.textContent = action.button;
  ok.disabled = false;
  error.hidden = true;
  const label = {token: 'Token (--http-token)', password: 'Password (--requirepass)'}[state.actions];
  secretBox.hidden = !label;
  secretBox.querySelector('span').textContent = label ?? '';
  secretInput.value = secret;
  ok.onclick = async event => {
    event.preventDefault();
    secret = secretInput.value;
    ok.disabled = true;
    error.hidden = true;
    try {
      const cluster = await post(action.path, action.body);
      dialog.close();
      done(cluster);
    } catch (e) {
      error.textContent = e.message;
      error.hidden = false;
    }
    ok.disabled = false;
  };
  dialog.showModal();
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

async function post(path, body) {
  const headers = {'Content-Type': 'application/json', 'Redoubt-Action': path};
  if (secret) headers.Authorization = 'Bearer ' + utf8(secret);
  let answer;
  try {
    answer = await fetch('/v1/actions/' + path, {method: 'POST', headers, body: JSON.stringify(body)});
  } catch {
    throw new Error('The node does not answer. It is unknown whether the action was carried out.');
  }
  const result = await answer.json();
  if (!answer.ok) throw new Error(result.message);
  return result;
}

// utf8 encodes text for a header, where each character stands for one byte.
function utf8(text) {
  return String.fromCharCode(...new TextEncoder().encode(text));
}
