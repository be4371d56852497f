// A tab with a table whose rows come from all members. It has a filter, and sorts by any column.

import * as api from './api.js';
import * as bytes from './bytes.js';
import * as login from './login.js';
import * as tabs from './tabs.js';
import {count, setText} from './format.js';

const maxRows = 200;
const add = (parent, tag) => parent.appendChild(document.createElement(tag));

// A column has a title, and either text(row), which returns bytes, or number(row) and format(number).
// link(row) is optional, and returns a place.
const textOf = (column, row) => column.text ? column.text(row) : bytes.fromText(column.format(column.number(row)));

export class Table {
  rows = [];
  loads = 0;

  // Options: ask(node) sends a request, and rowsOf(result) returns its rows. The columns get them with the field
  // node. describe(number) is the note above the rows. button(row) is optional, and returns an element.
  constructor(tab, options) {
    Object.assign(this, options);
    this.find = selector => document.querySelector(`#${tab}-tab ${selector}`);
    this.sortBy(this.columns.find(column => column.isFirstOrder));
    for (const column of this.columns) {
      const cell = add(this.find('thead tr'), 'th');
      cell.className = column.text ? '' : 'number';
      const button = add(cell, 'button');
      button.textContent = column.title;
      button.onclick = () => {
        this.sortBy(column);
        this.show();
      };
    }
    const form = this.find('form');
    form.oninput = () => this.show();
    form.onsubmit = event => {
      event.preventDefault();
      this.load();
    };
    login.onLogin(() => {
      this.loads++;
      this.rows = [];
      this.show();
      if (form.checkVisibility()) this.load();
    });
    tabs.onShow(tab, () => {
      const [, filter] = tabs.place.split('/'); // as in #clients/worker
      if (filter) this.find('[type=search]').value = bytes.toText(bytes.fromURL(filter)) ?? '';
      this.load();
    });
  }

  // sortBy begins with the largest number or the first text. The same column again reverses the order.
  sortBy(column) {
    this.direction = column === this.sorted ? -this.direction : column.text ? 1 : -1;
    this.sorted = column;
  }

  // load is not repeated by itself, because a list of all clients is costly. It shows warning with its own errors.
  async load(warning = '') {
    const load = ++this.loads;
    setText(this.find('[role=status]'), 'Loading…');
    const cluster = await api.cluster();
    const nodes = cluster.page?.members.map(m => m.id) ?? [];
    const results = await Promise.all(nodes.map(this.ask));
    if (load !== this.loads) return;
    this.rows = results.flatMap((r, i) => api.failure(r) ? [] : this.rowsOf(r).map(row => ({...row, node: nodes[i]})));
    this.hasAnswers = results.some(r => !api.failure(r));
    const errors = results.map(r => r.isCut ? 'The list is too long, so its end is missing.' : api.failure(r));
    const lines = [...new Set(errors.filter(Boolean))].map(error =>
      `${nodes.filter((_, i) => errors[i] === error).join(', ')}: ${error}`);
    setText(this.find('[role=alert]'), [warning, api.failure(cluster), ...lines].filter(Boolean).join('\n'));
    this.show();
  }

  show() {
    const part = bytes.fromText(this.find('[type=search]').value.trim()).toLowerCase();
    const matches = this.rows.filter(row => this.columns.some(c => c.text?.(row).toLowerCase().includes(part)));
    const key = this.sorted.text ?? this.sorted.number;
    matches.sort((a, b) => this.direction * ((key(a) > key(b)) - (key(a) < key(b))));
    setText(this.find('[role=status]'), !this.hasAnswers ? '' : [
      this.describe(this.rows.length),
      part && `The filter leaves ${count(matches.length)}.`,
      matches.length > maxRows && `The table shows the first ${maxRows}.`,
    ].filter(Boolean).join(' '));
    const order = this.direction > 0 ? 'ascending' : 'descending';
    this.columns.forEach((c, i) => this.find('thead tr').children[i].ariaSort = c === this.sorted ? order : null);
    this.find('table').hidden = matches.length === 0;
    this.find('tbody').replaceChildren(...matches.slice(0, maxRows).map(row => this.element(row)));
  }

  element(row) {
    const element = document.createElement('tr');
    for (const column of this.columns) {
      const cell = add(element, 'td');
      cell.className = column.text ? 'bytes' : 'number';
      const href = column.link?.(row);
      const content = href ? Object.assign(add(add(cell, 'div'), 'a'), {href}) : add(cell, 'div');
      bytes.show(content, textOf(column, row) || bytes.fromText('–'), {isName: true});
    }
    if (this.button) add(element, 'td').append(this.button(row));
    return element;
  }
}
