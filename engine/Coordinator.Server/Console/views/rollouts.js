// Shows settings rollouts with their targets and progress, and the settings revision that each instance uses.

import { call, send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number, plural, shorten } from '../lib/format.js';
import { may, placesFor } from '../lib/rights.js';
import { link } from '../lib/router.js';
import { warningsOf } from '../lib/validation.js';
import { ask } from '../parts/dialog.js';
import { everyMsOf, loadGroups } from '../parts/groups.js';
import { table } from '../parts/table.js';
import { allChanges, isAbridged, someChanges } from '../parts/values.js';
import { ago, button, index, lacks, note, wrapped } from '../parts/words.js';

const KEYS_SHOWN = 3;

/** Before it publishes a rollout, the server waits up to 20 s for the instances to validate it again. */
const PUBLISH_TIMEOUT_MS = 60000;

export function rolloutsView({ redraw, refresh }) {
  let groups = 1,
    warning;
  const onDone = response => {
    warning = warningsOf(response);
    refresh();
  };
  const expanded = new Set();
  const toggle = id => {
    if (!expanded.delete(id)) expanded.add(id);
    redraw();
  };
  return {
    title: 'Rollouts',
    get everyMs() {
      return everyMsOf(groups, 2000);
    },
    async load(signal) {
      groups = await loadGroups(signal);
      const places = await placesFor(['read'], 'config', '');
      const all = async (path, name, query) => {
        const pages = await Promise.all(
          places.map(async ({ prefix }) => (await call('GET', path, { query: { ...query, prefix }, signal })).json()),
        );
        return pages.flatMap(page => page[name]);
      };
      const [releases, instances] = await Promise.all([all('v1/releases', 'releases', { values: true }), all('v1/instances', 'instances')]);
      return { releases: releases.sort(byState), instances };
    },
    draw: ({ releases, instances }) => [
      warning && note('warn', warning),
      table(
        'Rollouts',
        ['Settings', 'Applies to', 'Progress', 'Started', ''],
        releases.map(release => ({
          key: release.prefix,
          cells: [
            settingsOf(release, expanded.has(release.id), () => toggle(release.id)),
            liveFor(release),
            progress(release, instances),
            [ago(release.at), below(release.by)],
            release.state !== 'dropped' && actions(release, onDone),
          ],
        })),
        'There are no rollouts.',
      ),
      h('h2', null, 'Settings in use'),
      table(
        'Instances',
        ['Prefix', '#Instances', 'Labels', '#Revision', 'Example instances'],
        instances.map((same, i) => ({
          key: `${same.prefix} ${same.revision} ${i}`,
          cells: [
            [
              h('a', { class: 'name', href: link('config', same.prefix) }, wrapped(same.prefix || 'all settings')),
              same.invalidOptions && below(h('span', { class: 'state bad' }, `invalid options: ${same.invalidOptions.join(', ')}`)),
              same.rejectedKeys && below(h('span', { class: 'state warn' }, `invalid values, not in use: ${same.rejectedKeys.join(', ')}`)),
            ],
            number(same.count),
            same.labels.join(', '),
            index(same.revision),
            same.names
              .slice(0, KEYS_SHOWN)
              .map(name => shorten(name, 30))
              .join(', '),
          ],
        })),
        'No running instance is watching settings.',
      ),
    ],
  };
}

const below = (...text) => h('small', { class: 'below' }, text);

/** Sorts partial rollouts first, because they need a decision. */
const byState = (a, b) => (b.state === 'out') - (a.state === 'out') || b.at.localeCompare(a.at);

const settingsOf = (release, isExpanded, toggle) => [
  h('a', { class: 'name', href: link('config', release.prefix) }, wrapped(release.prefix || 'all settings')),
  release.changes ? changesOf(release, isExpanded, toggle) : keysOf(release),
];

const changesOf = (release, isExpanded, toggle) => [
  isExpanded ? allChanges(release) : someChanges(release),
  isAbridged(release) && button(isExpanded ? 'Show less' : 'Show all changes', toggle, { tone: 'link' }),
];

/** A dropped rollout keeps only the names of its settings. */
const keysOf = ({ prefix, keys }) =>
  below(
    keys
      .slice(0, KEYS_SHOWN)
      .map(key => shorten(key.slice(prefix.length), 40))
      .join(', '),
    keys.length > KEYS_SHOWN && ` and ${plural(keys.length - KEYS_SHOWN, 'other')}`,
  );

function actions(release, onDone) {
  const denied = lacks(may('write', 'config', release.prefix), 'write');
  const isActive = release.state === 'out';
  return h(
    'div',
    { class: 'actions' },
    isActive && button('Publish…', () => publish(release, onDone), { tone: 'main', lacks: denied }),
    button('Drop…', () => drop(release, onDone), { tone: isActive ? 'danger' : '', lacks: denied }),
  );
}

const liveFor = ({ state, first }) =>
  state === 'out'
    ? [h('span', { class: 'state lead' }, first), below('first stage')]
    : h('span', { class: 'state' }, state === 'published' ? 'all instances' : 'no instances');

function progress({ id, state, first, reason, keys }, instances) {
  if (state === 'dropped') return [h('span', { class: 'state warn' }, 'dropped'), below(reason)];
  if (state === 'published') return null;
  const labelled = instances.filter(same => same.labels.includes(first) && keys.some(key => key.startsWith(same.prefix)));
  const count = test =>
    labelled.filter(same => same.releases.some(release => release.id === id && test(release))).reduce((sum, same) => sum + same.count, 0);
  const all = labelled.reduce((sum, same) => sum + same.count, 0);
  if (all === 0) return h('span', { class: 'state warn' }, 'no instance has this label');
  const well = count(release => !release.onTrial && !release.problem);
  const trying = count(release => release.onTrial);
  return [
    h('span', { class: `state ${well === all ? 'good' : ''}` }, `${number(well)} of ${number(all)} healthy`),
    trying > 0 && below(`${number(trying)} in the trial period`),
  ];
}

const publish = (release, onDone) =>
  ask({
    title: 'Publish this rollout?',
    body: [
      h(
        'p',
        null,
        'All instances that use ',
        h('b', { class: 'name' }, release.prefix || 'these settings'),
        ' validate the changes again, which can take 20 s. If every instance accepts them and no canary has failed, all instances apply them.',
      ),
      allChanges(release),
    ],
    confirm: 'Publish rollout',
    run: () =>
      call('POST', 'v1/releases/publish', {
        body: JSON.stringify({ prefix: release.prefix, id: release.id }),
        headers: { 'Content-Type': 'application/json' },
        timeoutMs: PUBLISH_TIMEOUT_MS,
      })
        .then(response => response.json())
        .then(onDone),
  });

const drop = (release, onDone) =>
  ask({
    title: 'Drop this rollout?',
    body: [
      h(
        'p',
        null,
        release.state === 'out'
          ? ['Instances with the label ', h('b', null, release.first), ' return to the settings that the other instances use.']
          : 'These settings return to their previous values on all instances, except for settings that have changed since the rollout.',
      ),
      h(
        'ul',
        null,
        release.keys.map(key => h('li', { key }, h('span', { class: 'name' }, key))),
      ),
    ],
    confirm: 'Drop rollout',
    tone: 'danger',
    run: () => send('POST', 'v1/releases/drop', { prefix: release.prefix, id: release.id }).then(onDone),
  });
