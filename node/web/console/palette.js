// Each member has a colour, which is the same everywhere on the page until the page is closed.

const colours = 8; // --m0 to --m7 in style.css
const indexes = new Map();

export function colourIndex(id) {
  if (!indexes.has(id)) indexes.set(id, indexes.size % colours);
  return indexes.get(id);
}

export function variable(id) {
  return `var(--m${colourIndex(id)})`;
}

// colour is for canvases, which do not support CSS variables.
export function colour(id) {
  return css(`--m${colourIndex(id)}`);
}

export function css(name) {
  return getComputedStyle(document.documentElement).getPropertyValue(name).trim();
}
