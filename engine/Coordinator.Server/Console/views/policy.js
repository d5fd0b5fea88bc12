// The access policy: the whole of it as JSON, as it is in docs/access.md.

import { read, send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { link } from '../lib/router.js';
import { diff } from '../parts/diff.js';
import { accessTabs } from '../parts/accessTabs.js';
import { button, note } from '../parts/words.js';

const textOf = ({ version, ...policy }) => JSON.stringify(policy, null, 2);

export function policyView({ redraw, refresh }) {
  let text = null,
    state = {};
  const set = changes => {
    state = { ...state, ...changes };
    redraw();
  };
  async function save(read) {
    let policy;
    try {
      policy = JSON.parse(text);
    } catch (error) {
      return set({ problem: `This is no JSON, and nothing was stored: ${error.message}`, done: null });
    }
    set({ isBusy: true, problem: null, done: null });
    try {
      // What somebody else has put meanwhile is not overwritten.
      const { version } = await send('PUT', 'v1/access', { ...policy, version: read.version });
      text = null;
      set({ isBusy: false, done: `Version ${version} is in force.` });
      dispatchEvent(new Event('rights'));
      refresh();
    } catch (error) {
      set({ isBusy: false, problem: error.message });
    }
  }
  return {
    title: 'Access policy',
    isOnce: true,
    load: signal => read('v1/access', {}, signal),
    draw: policy => [
      accessTabs('policy'),
      h(
        'p',
        { class: 'answer' },
        policy.enabled
          ? `Version ${policy.version} is in force.`
          : 'No policy is enabled: whoever the silos let in may do everything but administer.',
      ),
      state.done && note('good', state.done),
      h(
        'form',
        {
          class: 'editor',
          onSubmit: event => {
            event.preventDefault();
            save(policy);
          },
        },
        h(
          'label',
          { class: 'field' },
          'Policy',
          h('textarea', {
            value: text ?? textOf(policy),
            rows: Math.min(40, (text ?? textOf(policy)).split('\n').length + 2),
            spellcheck: 'false',
            onInput: event => {
              text = event.target.value;
              set({ problem: null, done: null });
            },
          }),
        ),
        state.problem && note('bad', state.problem),
        text !== null && text !== textOf(policy) && h('section', null, h('h3', null, 'What changes'), diff(textOf(policy), text)),
        h(
          'div',
          { class: 'actions' },
          h('button', { type: 'submit', class: 'main', disabled: state.isBusy || text === null }, 'Put it in force'),
          text !== null &&
            button('Read it again', () => {
              text = null;
              set({ problem: null, done: null });
              refresh();
            }),
        ),
      ),
      h('p', { class: 'quiet' }, 'What somebody has or waits for, and may not any more, ends with the new policy. See ', h('a', { href: link('sessions') }, 'who is connected'), '.'),
    ],
  };
}
