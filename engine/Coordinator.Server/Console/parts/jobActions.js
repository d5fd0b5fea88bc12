// Runs, pauses, resumes and removes a job.

import { h } from '../lib/dom.js';
import { pathOf, send } from '../lib/api.js';
import { may } from '../lib/rights.js';
import { ask } from './dialog.js';
import { button, lacks } from './words.js';

/** @param isWhole whether to also show actions that are currently unavailable, disabled and with the reason */
export function jobActions(job, refresh, isWhole = false) {
  const hold = lacks(may('hold', 'lock', job.name), 'hold');
  const force = lacks(may('force', 'lock', job.name), 'force');
  const inUse = job.run
    ? 'The job is running.'
    : job.instanceCount > 0
      ? 'Running instances would register the job again. Remove it from their code first.'
      : null;
  const change = verb => send('POST', `${pathOf('jobs', job.name)}/${verb}`).finally(refresh);
  return h(
    'div',
    { class: 'actions' },
    button('Run now…', () => runNow(job, change), {
      lacks: hold ?? (job.once ? 'A crontab starts this job. Use "coordctl job run" with --now on that machine.' : null),
    }),
    job.paused
      ? button('Resume…', () => resume(job, change), { lacks: force })
      : button('Pause…', () => pause(job, change), { lacks: force }),
    (isWhole || !inUse) && button('Remove…', () => remove(job, refresh), { tone: 'danger', lacks: force ?? inUse }),
  );
}

const named = job => h('b', { class: 'name' }, job.name);

const runNow = (job, change) =>
  ask({
    title: 'Run this job now?',
    body: h(
      'p',
      null,
      named(job),
      job.run ? ' runs once more after the current run ends' : ' runs once, as soon as an instance can start it',
      ', in addition to its schedule.',
      job.paused && ' The job stays paused.',
    ),
    confirm: 'Run job',
    run: () => change('run-now'),
  });

const pause = (job, change) =>
  ask({
    title: 'Pause this job?',
    body: h(
      'p',
      null,
      'No run of ',
      named(job),
      ' starts until the job is resumed. Runs that are due during the pause are skipped.',
      job.run && ' The current run continues.',
    ),
    confirm: 'Pause job',
    run: () => change('pause'),
  });

const resume = (job, change) =>
  ask({
    title: 'Resume this job?',
    body: h('p', null, named(job), ' runs on its schedule again, starting with the next occurrence.'),
    confirm: 'Resume job',
    run: () => change('resume'),
  });

const remove = (job, refresh) =>
  ask({
    title: 'Remove this job?',
    body: h('p', null, named(job), ' and its run history are deleted. If it is scheduled again, it starts as a new job.'),
    confirm: 'Remove job',
    tone: 'danger',
    run: () => send('DELETE', pathOf('jobs', job.name)).finally(refresh),
  });
