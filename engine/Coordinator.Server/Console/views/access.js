// Who is looking, and what he may do; an access token is given and forgotten here.

import { isToken, token } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { dropDrafts } from '../lib/drafts.js';
import { learn } from '../lib/rights.js';
import { accessTabs } from '../parts/accessTabs.js';
import { table } from '../parts/table.js';
import { button, facts, note } from '../parts/words.js';

export function accessView({ redraw }) {
  let problem = null;
  const signIn = text => {
    problem = problemOf(text);
    if (problem) redraw();
    else use(text);
  };
  return {
    title: 'Access',
    isOnce: true,
    load: learn,
    drawFailed: () => token.get() && forget(),
    draw: me => [!me.isRefused && accessTabs(''), answer(me), token.get() ? forget() : form(signIn, problem)],
  };
}

const answer = me => [
  me.isRefused
    ? note('warn', token.get() ? `The silo does not accept this token. ${me.reason}` : 'This silo serves only those who show who they are.')
    : h(
        'p',
        { class: 'answer' },
        me.identity
          ? ['You are ', h('b', null, me.identity), me.operator ? ', an operator: you may do everything.' : '.']
          : me.enabled
            ? 'The silo does not know who you are.'
            : 'The silo asks nobody for rights: whoever reaches it may do everything.',
      ),
  me.groups?.length > 0 && facts([['Groups', me.groups.join(', ')]]),
  me.enabled &&
    !me.operator &&
    !me.isRefused &&
    h(
      'section',
      null,
      h('h2', null, 'What you may do'),
      table(
        'What you may do',
        ['Names that begin with', 'Kinds', 'Permissions'],
        me.grants.map((grant, i) => ({
          key: i,
          cells: [
            grant.prefix ? h('span', { class: 'name' }, grant.prefix) : 'anything',
            grant.kinds.join(', ') || 'all',
            grant.permissions.join(', '),
          ],
        })),
        'Nothing.',
      ),
    ),
];

const forget = () =>
  button('Forget the access token', () => {
    dropDrafts();
    use('');
  });

const form = (signIn, problem) =>
  h(
    'form',
    {
      class: 'signin',
      onSubmit: event => {
        event.preventDefault();
        signIn(event.target.elements.token.value.trim());
      },
    },
    h(
      'label',
      { class: 'field' },
      'Access token',
      h('input', { name: 'token', type: 'password', required: true, autocomplete: 'off' }),
      h('small', null, 'It stays in this tab, until that is closed.'),
    ),
    problem && note('bad', problem),
    h('button', { type: 'submit', class: 'main' }, 'Sign in'),
  );

/** Where a token is shown shortened, or in a text with other characters, more or less than the token is copied. */
function problemOf(text) {
  if (isToken(text)) return null;
  const [strange] = [...text].filter(character => !isToken(character));
  const code = strange.codePointAt(0).toString(16).toUpperCase().padStart(4, '0');
  return `This is no access token: none has a ${/\s/.test(strange) ? 'blank' : `“${strange}” (U+${code})`} in it. Copy it again, as a whole.`;
}

function use(value) {
  token.set(value);
  dispatchEvent(new Event('signed'));
}
