// Renders the differences between two texts.

import { diffLines } from '../lib/diff.js';
import { h } from '../lib/dom.js';

const NAMES = { '+': 'added', '-': 'removed', '…': 'left-out', ' ': 'same' };

export function diff(before, after) {
  if (before === null || after === null) return h('p', { class: 'quiet' }, 'Binary values cannot be compared.');
  if (before === after) return h('p', { class: 'quiet' }, 'No differences.');
  return h(
    'pre',
    { class: 'diff', tabindex: 0, 'aria-label': 'Differences' },
    diffLines(before, after).map(({ sign, text }) => h('span', { class: NAMES[sign] }, `${sign} ${text}\n`)),
  );
}
