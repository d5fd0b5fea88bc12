// The small things that many pages show: names, kinds, holders, indexes, notes.

import { h } from '../lib/dom.js';
import { moment, shorten } from '../lib/format.js';
import { link } from '../lib/router.js';

const TAIL = 7;

/** The page that a name leads to has the whole of it. */
const NAME_MAX = 64;
const cut = text => (text.length > NAME_MAX ? { title: text } : {});

/** Indexes are long, and begin alike: the end is what tells them apart. */
export const index = value => {
  const digits = String(value);
  const same = digits.length > TAIL + 2 ? digits.slice(0, -TAIL) : '';
  return h('span', { class: 'index' }, same && h('span', { class: 'same' }, same), digits.slice(same.length));
};

export const kindTag = kind => h('span', { class: 'tag' }, kind);

export const resourceLink = ({ kind, name }) =>
  h('a', { href: link('held', kind, name), class: 'name', ...cut(name) }, shorten(name, NAME_MAX));

/** Who it is by his own words, otherwise by number. */
export function sessionLink(id, metadata) {
  return h(
    'a',
    { href: link('sessions', id), class: 'who', ...cut(metadata ?? '') },
    metadata ? shorten(metadata, NAME_MAX) : h('span', null, 'session ', index(id)),
  );
}

export const holderOf = holder =>
  holder.leaseId
    ? h('span', { class: 'who', ...cut(holder.owner ?? '') }, holder.owner ? shorten(holder.owner, NAME_MAX) : 'an owner without a name')
    : sessionLink(holder.sessionId, holder.sessionMetadata);

export const label = text => (text ? h('span', { class: 'label', ...cut(text) }, shorten(text, NAME_MAX)) : null);

/** When something was; null or undefined: nobody has noted it. */
export const when = time => time && h('time', { datetime: time }, moment(time));

/** Things in a sentence. */
export const joined = (items, between = ', ') => items.flatMap((item, i) => (i > 0 ? [between, item] : [item]));

/** @param tone 'good', 'warn', 'bad' or 'plain' */
export const note = (tone, ...children) => h('div', { class: `note ${tone}`, role: tone === 'bad' ? 'alert' : null }, children);

export const facts = pairs =>
  h(
    'dl',
    { class: 'facts' },
    pairs
      .filter(([, value]) => value || value === 0)
      .map(([name, value]) => h('div', { key: name }, h('dt', null, name), h('dd', null, value))),
  );

/** @param lacks why it can't be used; null: it can */
export const button = (text, onClick, { lacks = null, tone = '' } = {}) =>
  h(
    'button',
    {
      type: 'button',
      class: tone,
      onClick: lacks ? null : onClick,
      disabled: Boolean(lacks),
      title: lacks,
    },
    text,
  );

export const lacks = (isAllowed, permission) => (isAllowed ? null : `You lack the permission "${permission}" for this.`);
