// Small elements shared by many pages: names, kinds, holders, indexes and notes.

import { h } from '../lib/dom.js';
import { moment, shorten } from '../lib/format.js';
import { link } from '../lib/router.js';

const TAIL = 7;

/** Longer names are shortened. The linked page shows the full name. */
const NAME_MAX = 64;
const cut = text => (text.length > NAME_MAX ? { title: text } : {});

/** Renders a log index with its leading digits dimmed, because indexes differ mainly in their last digits. */
export const index = value => {
  const digits = String(value);
  const same = digits.length > TAIL + 2 ? digits.slice(0, -TAIL) : '';
  return h('span', { class: 'index' }, same && h('span', { class: 'same' }, same), digits.slice(same.length));
};

export const kindTag = kind => h('span', { class: 'tag' }, kind);

export const resourceLink = ({ kind, name }) =>
  h('a', { href: link('held', kind, name), class: 'name', ...cut(name) }, shorten(name, NAME_MAX));

/** Links to a session. The link text is the session's metadata, or its ID if it has no metadata. */
export function sessionLink(id, metadata) {
  return h(
    'a',
    { href: link('sessions', id), class: 'who', ...cut(metadata ?? '') },
    metadata ? shorten(metadata, NAME_MAX) : h('span', null, 'session ', index(id)),
  );
}

export const holderOf = holder =>
  holder.leaseId
    ? h('span', { class: 'who', ...cut(holder.owner ?? '') }, holder.owner ? shorten(holder.owner, NAME_MAX) : 'unnamed owner')
    : sessionLink(holder.sessionId, holder.sessionMetadata);

export const label = text => (text ? h('span', { class: 'label', ...cut(text) }, shorten(text, NAME_MAX)) : null);

/** Renders a time, or nothing if no time was recorded. */
export const when = time => time && h('time', { datetime: time }, moment(time));

/** Inserts a separator between items, for use in a sentence. */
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

/** @param lacks the reason why the button is disabled, or null if it is enabled */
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

export const lacks = (isAllowed, permission) => (isAllowed ? null : `This requires the "${permission}" permission.`);
