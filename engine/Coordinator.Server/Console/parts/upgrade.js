// Confirms that all programs are new, after which the release before can't come back.

import { send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { mayAdminister } from '../lib/rights.js';
import { ask } from './dialog.js';
import { button, lacks } from './words.js';

export const upgradeOffer = ({ level, possible }) =>
  h(
    'div',
    { class: 'actions' },
    `All programs support feature level ${possible}; the cluster stays on ${level} until you confirm the upgrade.`,
    button('Confirm it…', () => confirm(level, possible), { lacks: lacks(mayAdminister(), 'administer') }),
  );

const confirm = (level, possible) =>
  ask({
    title: `Raise the cluster to feature level ${possible}?`,
    body: h(
      'ul',
      null,
      h('li', null, `All groups use what is new since level ${level} from then on. Nobody loses anything.`),
      h('li', null, h('b', null, 'There is no way back:'), " a silo of the release before can't serve them any more."),
    ),
    confirm: 'Confirm the upgrade',
    tone: 'danger',
    run: () => send('POST', 'v1/confirm-upgrade', { level: possible }),
  });
