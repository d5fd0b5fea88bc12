// Releases of settings: what is out, for whom, how it goes; and who runs with which settings.

import { call, send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { moment, number, plural, shorten } from '../lib/format.js';
import { may, placesFor } from '../lib/rights.js';
import { link } from '../lib/router.js';
import { ask } from '../parts/dialog.js';
import { everyMsOf, loadGroups } from '../parts/groups.js';
import { table } from '../parts/table.js';
import { button, index, lacks } from '../parts/words.js';

const KEYS_SHOWN = 3;

export function releasesView({ refresh }) {
  let groups = 1;
  return {
    title: 'Releases',
    get everyMs() {
      return everyMsOf(groups, 2000);
    },
    async load(signal) {
      groups = await loadGroups(signal);
      const places = await placesFor(['read'], 'config', '');
      const all = async (path, name) => {
        const pages = await Promise.all(
          places.map(async ({ prefix }) => (await call('GET', path, { query: { prefix }, signal })).json()),
        );
        return pages.flatMap(page => page[name]);
      };
      const [releases, instances] = await Promise.all([all('v1/releases', 'releases'), all('v1/instances', 'instances')]);
      return { releases: releases.sort(byState), instances };
    },
    draw: ({ releases, instances }) => [
      table(
        'Releases',
        ['Settings', 'Live for', 'How it goes', 'Released', ''],
        releases.map(release => ({
          key: release.prefix,
          cells: [
            settingsOf(release),
            liveFor(release),
            progress(release, instances),
            [h('time', { datetime: release.at }, moment(release.at)), below(release.by)],
            release.state !== 'dropped' &&
              button('Drop…', () => drop(release).then(refresh), {
                tone: release.state === 'out' ? 'danger' : '',
                lacks: lacks(may('write', 'config', release.prefix), 'write'),
              }),
          ],
        })),
        'No settings have been released.',
      ),
      h('h2', null, 'Who runs with which settings'),
      table(
        'Instances',
        ['Follow', '#Instances', 'Labels', '#Settings of', 'Such as'],
        instances.map((same, i) => ({
          key: `${same.prefix} ${same.revision} ${i}`,
          cells: [
            h('a', { class: 'name', href: link('config', same.prefix) }, same.prefix || 'all settings'),
            number(same.count),
            same.labels.join(', '),
            index(same.revision),
            same.names
              .slice(0, KEYS_SHOWN)
              .map(name => shorten(name, 30))
              .join(', '),
          ],
        })),
        'No instance that runs now follows settings.',
      ),
    ],
  };
}

const below = (...text) => h('small', { class: 'below' }, text);

/** What is out for some comes first: somebody has to decide about it. */
const byState = (a, b) => (b.state === 'out') - (a.state === 'out') || b.at.localeCompare(a.at);

const settingsOf = ({ prefix, keys }) => [
  h('a', { class: 'name', href: link('config', prefix) }, prefix || 'all settings'),
  below(
    keys
      .slice(0, KEYS_SHOWN)
      .map(key => shorten(key.slice(prefix.length), 40))
      .join(', '),
    keys.length > KEYS_SHOWN && ` and ${plural(keys.length - KEYS_SHOWN, 'other')}`,
  ),
];

const liveFor = ({ state, first }) =>
  state === 'out'
    ? [h('span', { class: 'state lead' }, first), below('first')]
    : h('span', { class: 'state' }, state === 'published' ? 'all' : 'nobody');

function progress({ id, state, first, reason }, instances) {
  if (state === 'dropped') return [h('span', { class: 'state warn' }, 'dropped'), below(reason)];
  if (state === 'published') return null;
  const labelled = instances.filter(same => same.labels.includes(first));
  const count = test =>
    labelled.filter(same => same.releases.some(release => release.id === id && test(release))).reduce((sum, same) => sum + same.count, 0);
  const all = labelled.reduce((sum, same) => sum + same.count, 0);
  if (all === 0) return h('span', { class: 'state warn' }, 'no instance has this label');
  const well = count(release => !release.onTrial && !release.problem);
  const trying = count(release => release.onTrial);
  return [
    h('span', { class: `state ${well === all ? 'good' : ''}` }, `${number(well)} of ${number(all)} well`),
    trying > 0 && below(`${number(trying)} in their first seconds`),
  ];
}

const drop = release =>
  ask({
    title: 'Drop this release?',
    body: [
      h(
        'p',
        null,
        release.state === 'out'
          ? ['Instances with the label ', h('b', null, release.first), ' get back the settings that all others have.']
          : 'All instances get back what these settings were before, but for those that somebody has changed since.',
      ),
      h(
        'ul',
        null,
        release.keys.map(key => h('li', { key }, h('span', { class: 'name' }, key))),
      ),
    ],
    confirm: 'Drop it',
    tone: 'danger',
    run: () => send('POST', 'v1/releases/drop', { prefix: release.prefix, id: release.id }),
  });
