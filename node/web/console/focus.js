// Keeps the focus near its place when its element is removed, hidden or disabled. The browser would drop it, and
// a user of the keyboard would begin again at the top.

let path = []; // the element that was used last, and its ancestors

const isUsable = element => element.checkVisibility() && !element.disabled;

function note(event) {
  if (!event.target.closest('dialog')) path = event.composedPath().filter(node => node instanceof Element);
}

function keep() {
  if (path.length === 0 || isUsable(path[0]) || document.querySelector('dialog[open]')) return;
  const panel = path.find(element => element.matches('section, main') && isUsable(element));
  const isLost = [document.body, path[0]].includes(document.activeElement) || !isUsable(document.activeElement);
  path = [];
  if (!isLost) return;
  const near = panel ?? document.querySelector('main:not([hidden])');
  near.tabIndex = -1;
  near.focus({preventScroll: true});
}

document.addEventListener('focusin', note);
document.addEventListener('click', note, true); // Safari gives a button no focus
new MutationObserver(keep).observe(document.body, {subtree: true, childList: true, attributeFilter: ['hidden', 'disabled', 'open']});
