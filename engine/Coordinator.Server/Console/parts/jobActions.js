// Runs, reruns, stops, pauses, resumes and removes a job.

import { h } from '../lib/dom.js';
import { pathOf, send } from '../lib/api.js';
import { moment, plural } from '../lib/format.js';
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
  const change = (verb, body) => send('POST', `${pathOf('jobs', job.name)}/${verb}`, body).finally(refresh);
  return h(
    'div',
    { class: 'actions' },
    job.run && button('Stop run…', () => stop(job, change), { tone: 'danger', lacks: hold }),
    button('Run now…', () => runNow(job, change), {
      lacks: hold ?? (job.once ? 'A crontab starts this job. Use "coordctl job run" with --now on that machine.' : null),
    }),
    job.paused
      ? button('Resume…', () => resume(job, change), { lacks: force })
      : button('Pause…', () => pause(job, change), { lacks: force }),
    (isWhole || !inUse) && button('Remove…', () => remove(job, refresh), { tone: 'danger', lacks: force ?? inUse }),
  );
}

const BATCH = 16;

/** The actions for several jobs: the verb, the route, the permission, and the jobs to which the action applies. */
const BULK = [
  ['Run', 'run-now', 'hold', job => job.instanceCount > 0],
  ['Pause', 'pause', 'force', job => !job.paused],
  ['Resume', 'resume', 'force', job => job.paused],
  ['Remove', null, 'force', isUnregistered],
];

export function isUnregistered(job) {
  return job.instanceCount === 0 && !job.once && !job.run;
}

/** @param loadAll returns all jobs that match the filter, including those beyond the visible page */
export const bulkActions = ({ prefix, failed, abandoned }, loadAll, refresh) =>
  h(
    'div',
    { class: 'actions' },
    BULK.filter(([, route]) => (route ? prefix : abandoned)).map(([verb, route, permission, applies]) =>
      button(
        route ? `${verb} all…` : 'Remove unregistered…',
        () =>
          ask({
            title: `${verb} all matching jobs?`,
            body: h(
              'p',
              null,
              `This applies to every ${failed ? 'failed ' : ''}${route ? '' : 'unregistered '}job`,
              prefix && [' whose name starts with ', named({ name: prefix })],
              route ? '. Jobs that are added later are not affected.' : '. Their run history is deleted.',
            ),
            confirm: `${verb} jobs`,
            tone: route ? 'main' : 'danger',
            run: async () => changeAll((await loadAll()).filter(applies), route).finally(refresh),
          }),
        { lacks: lacks(may(permission, 'lock', prefix), permission) },
      ),
    ),
  );

const changeAll = (jobs, route) =>
  inBatches(jobs, 'job', ({ name }) => (route ? send('POST', `${pathOf('jobs', name)}/${route}`) : send('DELETE', pathOf('jobs', name))));

/** Changes several items at a time. The changes for one job are sent in order, and a failed batch ends the action. */
export async function inBatches(items, noun, change) {
  for (let done = 0; done < items.length; done += BATCH) {
    const latest = new Map();
    const changeInTurn = item => latest.set(item.name, Promise.resolve(latest.get(item.name)).then(() => change(item))).get(item.name);
    const results = await Promise.allSettled(items.slice(done, done + BATCH).map(changeInTurn));
    const failures = results.filter(result => result.status === 'rejected');
    if (failures.length > 0)
      throw new Error(`Stopped after ${done + results.length - failures.length} of ${plural(items.length, noun)}. ${failures[0].reason.message}`);
  }
}

/** The button that runs the job again for the due time of a past run. */
export function rerunAction(job, run, refresh) {
  const busy = job.run?.dueAt === run.dueAt ? 'This run is in progress.' : null;
  return button('Rerun…', () => rerun(job, run, refresh), { lacks: lacks(may('hold', 'lock', job.name), 'hold') ?? busy });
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
      ', in addition to its schedule. To repair a failed run, use "Rerun" in the list of runs instead.',
      job.paused && ' The job stays paused.',
    ),
    confirm: 'Run job',
    run: () => change('run-now'),
  });

const rerun = (job, run, refresh) =>
  ask({
    title: 'Run this job again?',
    body: h(
      'p',
      null,
      named(job),
      ` runs again for the due time ${moment(run.dueAt)}.`,
      job.runs.some(other => other.dueAt === run.dueAt && other.outcome === 'succeeded') && ' A run for this time has already succeeded.',
      job.once && ' To start the rerun, use "coordctl job run" with --now on a machine whose crontab has this job.',
      job.paused && ' The job stays paused.',
    ),
    confirm: 'Rerun job',
    run: () => send('POST', `${pathOf('jobs', job.name)}/rerun`, { dueAt: run.dueAt }).finally(refresh),
  });

const stop = (job, change) =>
  ask({
    title: 'Stop this run?',
    body: h(
      'p',
      null,
      'The run of ',
      named(job),
      ` for ${moment(job.run.dueAt)} is canceled and not retried. It ends when its code observes the cancellation. The schedule is not affected.`,
      job.run.stopRequested && ' A stop was already requested. If the run ignores it, restart its instance or force the release of its lock.',
    ),
    confirm: 'Stop run',
    tone: 'danger',
    // The token protects a later run that starts while the dialog is open.
    run: () => change('stop', { token: job.run.token }),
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
