// One scheduled job: its last runs one by one, why they failed, and who can run it.

import { find, pathOf } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { duration, moment } from '../lib/format.js';
import { link } from '../lib/router.js';
import { jobActions } from '../parts/jobActions.js';
import { outcome, runsPicture } from '../parts/runs.js';
import { table } from '../parts/table.js';
import { facts, index, label } from '../parts/words.js';
import { lastRun, nextRun } from './jobs.js';

export const jobView = ({ parts: [name], refresh }) => ({
  title: name,
  isName: true,
  heading: [name, ' ', h('span', { class: 'tag' }, 'job')],
  load: async signal => ({ job: await find(pathOf('jobs', name), {}, signal) }),
  draw: ({ job }) =>
    job
      ? shown(job, refresh)
      : [
          h('p', { class: 'answer' }, 'There is no such job.'),
          h('p', null, h('a', { href: link('jobs') }, 'All jobs'), ' · ', h('a', { href: link('find', name) }, 'Find names like this one')),
        ],
});

const shown = (job, refresh) => [
  h(
    'div',
    { class: 'card' },
    facts([
      ['Schedule', h('span', { class: 'name' }, job.schedule)],
      ['Next run', nextRun(job)],
      ['Last run', lastRun(job)],
      ['Last success', job.lastSuccessAgoSeconds === undefined ? 'never' : `${duration(job.lastSuccessAgoSeconds)} ago`],
      ['Its last runs', runsPicture(job)],
    ]),
    jobActions(job, refresh, true),
  ),
  h(
    'section',
    null,
    h('h2', null, 'Runs'),
    table(
      'The last runs',
      ['Due', 'How it ended', '#Took', 'Where', '#Token'],
      job.runs.map(run => ({
        key: run.token,
        cells: [
          [h('time', { datetime: run.dueAt }, moment(run.dueAt)), run.attempt > 1 && ` (attempt ${run.attempt})`, run.askedFor && ' (asked for)'],
          [outcome(run), ' ', label(run.message)],
          duration(run.tookSeconds),
          run.instance,
          index(run.token),
        ],
      })),
      'It has not run yet.',
    ),
  ),
  h(
    'section',
    null,
    h('h2', null, 'Who can run it'),
    job.instances.length > 0
      ? h(
          'ul',
          null,
          job.instances.map((instance, i) => h('li', { key: i }, instance)),
          job.instanceCount > job.instances.length && h('li', { class: 'quiet' }, `and ${job.instanceCount - job.instances.length} more`),
        )
      : h('p', { class: 'quiet' }, job.once ? 'Commands run it, as a crontab begins them.' : 'No instance has it in its code any more.'),
  ),
];
