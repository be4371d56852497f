// Who uses the page. A session lasts as long as the document: it ends by loading the page again. So no other file has
// to forget anything, and a late reply finds nobody. Only the address and the storage outlast a document.

const nobody = {
  user: '', // who has logged in
  authorization: '',
  token: '', // of --http-token
  hadAccess: false, // the node has admitted a request, also without a login
};

export const session = {
  ...nobody,
  isOver: false,
  node: '', // that serves the page
  actions: 'off', // what the node needs for an action; see /v1/cluster
  notice: history.state?.notice ?? '', // why the session before has ended
};

export const hasSecrets = () => Boolean(session.user || session.token);

// The browser keeps addresses in its history, where no page can delete them. So those of a user name only the tab.
export const addressOf = place => session.user ? tabOf(place) : place;
export const tabOf = place => place.split('/')[0];

export function end(notice = '') {
  if (session.isOver) return;
  Object.assign(session, nobody, {isOver: true});
  window.stop();
  // The node may take long to send the page again. Until then, timers miss their elements.
  document.body.replaceChildren('Logged out. Loading…');
  for (const type of ['error', 'unhandledrejection']) addEventListener(type, event => event.preventDefault());
  history.replaceState({notice}, '', location.pathname + tabOf(location.hash));
  location.reload();
  localStorage.clear(); // last, because a browser may forbid storage
}

// A logout also counts for the other windows of this user.
const windows = new BroadcastChannel('logout');
windows.onmessage = ({data: user}) => hasSecrets() && user === session.user && end();

export function logOut() {
  windows.postMessage(session.user);
  end();
}

// The button Back may revive a document, which has missed a logout.
addEventListener('pageshow', event => event.persisted && hasSecrets() && end());
