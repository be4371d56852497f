// Charts of the last three minutes with a line for each member. A line has a gap while the member did
// not answer or had no requests.

import * as stored from './stored.js';
import {count, latency, setText} from './format.js';
import {colour, css, variable} from './palette.js';

const windowSeconds = 180;
const minWindowSeconds = 60;
const samples = []; // oldest first

// merge takes the samples that the node has. A node that has restarted lacks the older ones, so the page keeps them.
export function merge(list) {
  const older = samples.filter(s => s.t < (list[0]?.t ?? Infinity));
  const gap = older.length > 0 && !samples.some(s => s.t === list[0]?.t) ? [{t: older.at(-1).t + 1, m: {}}] : [];
  samples.splice(0, samples.length, ...older, ...gap, ...list);
}

export function add(sample) {
  samples.push(sample);
  while (samples.length > 0 && samples[0].t < sample.t - windowSeconds * 1000) samples.shift();
}

let isRestored = false;

// store keeps the samples in the browser, so that they also outlast a reload. Its first call takes the stored ones.
export function store(cluster) {
  if (!cluster) return; // the node is loading
  const before = isRestored ? null : stored.load('charts');
  isRestored = true;
  if (before?.cluster === cluster) {
    const recent = samples.splice(0, samples.length, ...before.samples);
    merge(recent);
  }
  stored.save('charts', {cluster, samples});
}

// chart creates one chart. value(figures) returns a number or null, and text(value) formats it. The axis
// reaches at least leastTop, so that an idle cluster has whole numbers on it.
function chart(name, value, text, leastTop) {
  const box = document.getElementById(name + '-chart');
  const legend = document.getElementById(name + '-legend');
  let plot, members = [];
  let builtFor = ''; // the members and the colour scheme

  function build() {
    plot?.destroy();
    const axis = {stroke: css('--faint'), font: '11px system-ui', grid: {stroke: css('--line'), width: 1}, ticks: {show: false}};
    plot = new uPlot({
      ...size(), padding: [8, 26, 0, 0], legend: {show: false},
      cursor: {sync: {key: 'redoubt'}, y: false, points: {size: 6}, drag: {x: false, y: false}},
      scales: {x: {range: () => [range().min, range().max]}, y: {range: (u, min, max) => [0, Math.max(leastTop, (max ?? 0) * 1.15)]}},
      axes: [
        {...axis, space: 70, size: 26, values: (u, ticks) => ticks.map(t => new Date(t * 1000).toLocaleTimeString('en-GB'))},
        {...axis, size: 56, space: 34, values: (u, ticks) => ticks.map(t => t === 0 ? '0' : text(t))},
      ],
      series: [{}, ...members.map(id => ({label: id, stroke: colour(id), width: 1.75, spanGaps: false, points: {show: false}}))],
      hooks: {setCursor: [u => legendValues(u.cursor.idx)]},
    }, data(), box);
    legend.replaceChildren(...members.map(id => {
      const chip = document.createElement('span');
      chip.className = 'chip';
      chip.style.setProperty('--colour', variable(id));
      chip.append(document.createElement('i'), id + ' ', document.createElement('b'));
      return chip;
    }));
  }

  function size() {
    return {width: box.clientWidth, height: 190};
  }

  function data() {
    return [samples.map(s => s.t / 1000), ...members.map(id => samples.map(s => s.m[id] ? value(s.m[id]) : null))];
  }

  // range covers the samples, but at least one minute and at most three.
  function range() {
    const max = samples.length > 0 ? samples.at(-1).t / 1000 : Date.now() / 1000;
    const min = samples.length > 0 ? samples[0].t / 1000 : max;
    return {min: Math.max(Math.min(min, max - minWindowSeconds), max - windowSeconds), max};
  }

  // legendValues shows the values at the cursor, or the newest ones without a cursor.
  function legendValues(index) {
    const at = samples[index ?? samples.length - 1];
    members.forEach((id, i) => {
      const v = at?.m[id] ? value(at.m[id]) : null;
      setText(legend.children[i].querySelector('b'), v == null ? '–' : text(v));
    });
  }

  return {
    draw(ids) {
      const wanted = [...ids, css('--line')].join();
      if (wanted !== builtFor) {
        builtFor = wanted;
        members = ids;
        build();
      }
      plot.batch(() => {
        plot.setData(data(), false);
        plot.setScale('x', range());
      });
      legendValues(plot.cursor.idx);
    },
    resize() {
      plot?.setSize(size());
    },
  };
}

let charts = [];

export function draw(ids) {
  if (charts.length === 0) {
    charts = [
      chart('ops', f => f.ops, count, 4),
      chart('latency', f => f.p99 || null, latency, 100),
    ];
    new ResizeObserver(() => charts.forEach(c => c.resize())).observe(document.querySelector('.charts'));
  }
  charts.forEach(c => c.draw(ids));
}
