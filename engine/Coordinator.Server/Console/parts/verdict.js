// The overview's status line. An unavailable cluster takes precedence, followed by the application's problems.

import { h } from '../lib/dom.js';
import { number, plural, shorten } from '../lib/format.js';
import { link } from '../lib/router.js';
import { otherSilos } from '../lib/silos.js';
import { spareOf, toneOf, verdictOf } from './peers.js';
import { unownedOf } from './tiles.js';

const SHOWN = 5,
  NAME_MAX = 64;

export const unknownVerdict = () =>
  h(
    'section',
    { class: 'verdict unknown', 'aria-label': 'Status' },
    h('p', { class: 'headline' }, 'The current state of the cluster is unknown.'),
    otherSilos().length > 0 && h('p', null, 'The other servers may still be available.'),
  );

/** @param hasWarnings whether the page shows warnings below the status line */
export function verdict({ groups }, summary, partitions, hasWarnings) {
  const tones = groups.map(toneOf);
  const cluster = tones.includes('bad') ? 'bad' : tones.includes('warn') ? 'warn' : 'good';
  const { failedJobs = 0, overdueJobs = 0 } = summary.value ?? {};
  const unowned = unownedOf(partitions);
  const problems = [
    failedJobs > 0 && `${plural(failedJobs, 'job has', 'jobs have')} failed.`,
    overdueJobs > 0 && `${plural(overdueJobs, 'job is', 'jobs are')} overdue.`,
    unowned > 0 && `${plural(unowned, 'partition has', 'partitions have')} no owner.`,
  ].filter(Boolean);
  const isUnknown = ({ value, error, isSkipped }) => value === undefined && !isSkipped && ![401, 403].includes(error?.status);
  const unknown = [isUnknown(summary) && 'jobs', isUnknown(partitions) && 'partitions'].filter(Boolean);
  const [tone, headline] =
    cluster !== 'good'
      ? [cluster, [describeGroups(groups, tones), ...problems].join(' ')]
      : problems.length > 0
        ? ['warn', problems.join(' ')]
        : hasWarnings
          ? ['warn', 'The cluster is available but needs attention.']
          : unknown.length > 0
            ? ['unknown', `The cluster is available. The state of ${unknown.join(' and ')} is not known yet.`]
            : ['good', 'Healthy.'];
  const details = [...jobDetails(summary.value), ...partitionDetails(partitions.value)];
  const failure = cluster !== 'bad' && [summary, partitions].find(part => isUnknown(part) && part.error)?.error;
  return h(
    'section',
    { class: `verdict ${tone}`, 'aria-label': 'Status' },
    h('p', { class: 'headline' }, headline),
    causesOf(groups).map(cause => h('p', { class: 'cause' }, cause)),
    details.length > 0 && h('ul', null, details),
    failure && h('p', null, failure.message),
    cluster === 'good' && h('p', { class: 'quiet' }, describeGroups(groups, tones)),
  );
}

/** Returns the servers' explanations for the groups that are not healthy, such as an unreachable database. */
function causesOf(groups) {
  const texts = groups.filter(group => toneOf(group) !== 'good').flatMap(group => [group.notice, ...group.peers.map(peer => peer.detail)]);
  const distinct = [...new Set(texts.filter(Boolean))].slice(0, SHOWN);
  return distinct.filter(text => !distinct.some(other => other !== text && other.includes(text)));
}

function describeGroups(groups, tones) {
  const count = wanted => tones.filter(tone => tone === wanted).length;
  const [only] = groups;
  if (groups.length === 1) return tones[0] === 'good' && only.voters > 1 ? spareOf(only) : verdictOf(only);
  if (count('good') === groups.length) {
    return groups.some(group => group.voters === 1)
      ? `All ${number(groups.length)} groups are healthy. A group with a single peer is unavailable while that peer is down.`
      : `All ${number(groups.length)} groups are healthy. Each group tolerates a peer failure.`;
  }
  return [
    count('bad') && `${plural(count('bad'), 'group')} without a quorum.`,
    count('warn') && `${plural(count('warn'), 'group')} with a lagging or missing peer, or in a grace period.`,
  ]
    .filter(Boolean)
    .join(' ');
}

const detail = (href, name, text) => h('li', null, h('a', { class: 'name', href, title: name }, shorten(name, NAME_MAX)), ' ', text);

function jobDetails(summary) {
  if (!summary) return [];
  const others = summary.failedJobs + summary.overdueJobs - summary.jobProblems.length;
  return [
    ...summary.jobProblems.map(({ name, failed, message }) =>
      detail(link('jobs', name), name, !failed ? 'is overdue.' : message ? `failed: ${message}` : 'did not finish its last run.'),
    ),
    ...(others > 0 ? [h('li', null, h('a', { href: link('jobs') }, plural(others, 'other job')))] : []),
  ];
}

const partitionDetails = partitions =>
  (partitions?.services ?? [])
    .filter(service => service.unownedCount > 0)
    .slice(0, SHOWN)
    .map(({ name, unownedCount, partitionCount }) =>
      detail(link('partitions', name, { unowned: 'true' }), name, `has ${number(unownedCount)} of ${number(partitionCount)} partitions unowned.`),
    );
