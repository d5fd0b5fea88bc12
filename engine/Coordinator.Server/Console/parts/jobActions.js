// Runs, pauses, resumes and removes a job.

import { h } from '../lib/dom.js';
import { pathOf, send } from '../lib/api.js';
import { may } from '../lib/rights.js';
import { ask } from './dialog.js';
import { button, lacks } from './words.js';

/** @param isWhole also what can't be done to this job now, with the reason */
export function jobActions(job, refresh, isWhole = false) {
  const hold = lacks(may('hold', 'lock', job.name), 'hold');
  const force = lacks(may('force', 'lock', job.name), 'force');
  const inUse = job.run
    ? 'It is running.'
    : job.instanceCount > 0
      ? 'Instances have it in their code, and would put it again: take it out there.'
      : null;
  const change = verb => send('POST', `${pathOf('jobs', job.name)}/${verb}`).finally(refresh);
  return h(
    'div',
    { class: 'actions' },
    button('Run now…', () => runNow(job, change), {
      lacks: hold ?? (job.once ? 'A crontab runs it: "coordctl job run" with --now does that on its machine.' : null),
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
    title: 'Run it now?',
    body: h(
      'p',
      null,
      named(job),
      job.run ? ' runs once more when the present run has ended' : ' runs once, as soon as an instance can start it',
      ', beside its schedule.',
      job.paused && ' It stays paused.',
    ),
    confirm: 'Run it',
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
      ' is started until somebody resumes it, and what is due meanwhile is not made up for.',
      job.run && ' The present run goes on.',
    ),
    confirm: 'Pause it',
    run: () => change('pause'),
  });

const resume = (job, change) =>
  ask({
    title: 'Resume this job?',
    body: h('p', null, named(job), ' runs by its schedule again, from its next time on.'),
    confirm: 'Resume it',
    run: () => change('resume'),
  });

const remove = (job, refresh) =>
  ask({
    title: 'Remove this job?',
    body: h('p', null, named(job), ' is forgotten, with all that is known of its runs. Whoever schedules it again begins anew.'),
    confirm: 'Remove it',
    tone: 'danger',
    run: () => send('DELETE', pathOf('jobs', job.name)).finally(refresh),
  });
