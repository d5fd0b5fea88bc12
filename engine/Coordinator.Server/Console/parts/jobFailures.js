// Shows the unresolved failures of jobs with their stack traces, and reruns or dismisses them.

import { pathOf, send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { moment, plural } from '../lib/format.js';
import { may } from '../lib/rights.js';
import { link } from '../lib/router.js';
import { ask } from './dialog.js';
import { inBatches } from './jobActions.js';
import { outcome } from './runs.js';
import { table } from './table.js';
import { ago, button, lacks, when, wrapped } from './words.js';

const TABS = [
  ['jobs', 'Schedules'],
  ['failures', 'Failures'],
];

export const jobTabs = here =>
  h(
    'nav',
    { class: 'tabs', 'aria-label': 'Scheduled work' },
    TABS.map(([name, title]) => h('a', { key: name, href: link(name), 'aria-current': name === here ? 'page' : null }, title)),
  );

export const keyOf = failure => `${failure.run.dueAt} ${failure.name}`;

const ACTIONS = [
  {
    verb: 'Rerun',
    route: 'rerun',
    permission: 'hold',
    applies: failure => !failure.retrying,
    effect: 'The job runs again for the same due time, as soon as an instance can start it. A successful rerun resolves the failure.',
  },
  {
    verb: 'Dismiss',
    route: 'dismiss',
    permission: 'force',
    applies: () => true,
    effect: 'The failure and its stack trace are removed from the list, and the run is not repeated.',
  },
];

/**
 * The buttons that rerun or dismiss failures.
 * @param shown the affected failures that are on the page
 * @param loadAll returns all affected failures, if there are more than those on the page
 */
export const failureActions = (shown, refresh, { suffix = '', loadAll } = {}) =>
  h(
    'div',
    { class: 'actions' },
    ACTIONS.map(action =>
      button(`${action.verb}${suffix}…`, () => confirmAction(action, shown.filter(action.applies), loadAll, refresh), {
        lacks:
          lacks(shown.every(({ name }) => may(action.permission, 'lock', name)), action.permission) ??
          (loadAll || shown.some(action.applies) ? null : 'A retry or rerun is already waiting or in progress.'),
      }),
    ),
  );

function confirmAction({ verb, route, applies, effect }, failures, loadAll, refresh) {
  const isOne = !loadAll && failures.length === 1;
  const subject = loadAll ? 'all matching failures' : plural(failures.length, 'failure');
  return ask({
    title: `${verb} ${subject}?`,
    body: h('p', null, isOne && [h('b', { class: 'name' }, failures[0].name), ` was due at ${moment(failures[0].run.dueAt)}. `], effect),
    confirm: `${verb} ${isOne ? 'failure' : 'failures'}`,
    tone: route === 'dismiss' ? 'danger' : 'main',
    async run() {
      // Reruns start in the order of their requests, so the earliest due time goes first.
      const all = [...(loadAll ? (await loadAll()).filter(applies) : failures)].sort((a, b) => new Date(a.run.dueAt) - new Date(b.run.dueAt));
      await inBatches(all, 'failure', ({ name, run }) => send('POST', `${pathOf('jobs', name)}/${route}`, { dueAt: run.dueAt })).finally(refresh);
    },
  });
}

/** @param selection { keys, toggle }, which adds a column with each job's name and a check box */
export const failureTable = (failures, refresh, selection, empty) =>
  table(
    'Unresolved failures',
    [...(selection ? ['Job'] : []), 'Due', 'Failure', ''],
    failures.map(failure => ({
      key: keyOf(failure),
      class: 'failed-run',
      cells: [...(selection ? [jobCell(failure, selection)] : []), dueCell(failure.run), failureCell(failure), failureActions([failure], refresh)],
    })),
    empty,
  );

const jobCell = (failure, { keys, toggle }) =>
  h(
    'span',
    { class: 'check' },
    h('input', {
      type: 'checkbox',
      checked: keys.has(keyOf(failure)),
      'aria-label': `Select ${failure.name}, due ${moment(failure.run.dueAt)}`,
      onChange: () => toggle(keyOf(failure)),
    }),
    h('a', { href: link('jobs', failure.name), class: 'name' }, wrapped(failure.name)),
  );

const dueCell = run => [when(run.dueAt), h('small', { class: 'below' }, ago(run.dueAt), run.attempt > 1 && `, attempt ${run.attempt}`)];

const failureCell = ({ run, exceptionType, stackTrace, retrying }) => [
  outcome(run),
  retrying && [' ', h('span', { class: 'state warn' }, 'retrying')],
  exceptionType && [' ', h('span', { class: 'name' }, wrapped(exceptionType))],
  h('small', { class: 'below failure' }, run.message ?? (run.outcome === 'lost' && 'The instance crashed or lost its lock before it reported a result.')),
  run.instance && h('small', { class: 'below' }, 'on ', wrapped(run.instance)),
  stackTrace && h('details', null, h('summary', null, 'Stack trace'), h('pre', { class: 'value', tabindex: 0 }, linesOf(stackTrace))),
];

const linesOf = text => text.split(/(?<=\n)/).map(line => h('span', null, line));
