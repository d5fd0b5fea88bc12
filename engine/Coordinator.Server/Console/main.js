// Starts the console: the frame of the page, and in it the view that the address asks for.

import { token } from './lib/api.js';
import { h, render } from './lib/dom.js';
import { timeOf } from './lib/format.js';
import { createLive } from './lib/live.js';
import { learn } from './lib/rights.js';
import { current, go, link } from './lib/router.js';
import { otherSilos, readStatus } from './lib/silos.js';
import { frame } from './parts/frame.js';
import { moveInTable } from './parts/table.js';
import { joined, note } from './parts/words.js';
import { accessView } from './views/access.js';
import { configView } from './views/config.js';
import { findView } from './views/find.js';
import { groupView } from './views/group.js';
import { heldView } from './views/held.js';
import { holdingView } from './views/holding.js';
import { jobView } from './views/job.js';
import { jobsView } from './views/jobs.js';
import { keyView } from './views/key.js';
import { logView } from './views/log.js';
import { overviewView } from './views/overview.js';
import { policyView } from './views/policy.js';
import { releasesView } from './views/releases.js';
import { sessionView } from './views/session.js';
import { sessionsView } from './views/sessions.js';
import { tokensView } from './views/tokens.js';
import { waitsView } from './views/waits.js';

/** By the first part of the address; a longer address has a view of its own. */
const views = {
  '': () => overviewView,
  held: parts => (parts.length > 2 ? holdingView : heldView),
  waits: () => waitsView,
  sessions: parts => (parts.length > 1 ? sessionView : sessionsView),
  jobs: parts => (parts.length > 1 ? jobView : jobsView),
  config: () => configView,
  releases: () => releasesView,
  key: () => keyView,
  log: () => logView,
  group: () => groupView,
  find: () => findView,
  access: parts => ({ policy: policyView, tokens: tokensView })[parts[1]] ?? accessView,
};

const RETRY_MS = 1000;

let live = null,
  view = null;

function show() {
  live?.stop();
  const { parts, query } = current();
  const create = views[parts[0] ?? '']?.(parts);
  if (!create) {
    go('#/');
    return;
  }
  const isSame = view?.create === create;
  live = createLive(draw);
  view = Object.assign(create({ parts: parts.slice(1), query, redraw: draw, refresh: live.refresh }), { create });
  live.start(view);
  draw();
  // Whoever reads with his ears is told where he is now; but not while he types into a filter of the page.
  if (!isSame || parts.length > 1) document.querySelector('main')?.focus({ preventScroll: true });
  scrollTo(0, 0);
}

function draw() {
  const { data, error, isLoading, lostAt } = live.state;
  const { parts } = current();
  document.title = `${view.title} · Coordinator`;
  render(
    document.body,
    frame(
      { live: live.state, section: parts[0] ?? '', onSignIn: () => go(link('access')) },
      h(
        'h1',
        { key: 'title', class: view.isName ? 'name' : null },
        typeof view.heading === 'function' ? view.heading(data) : (view.heading ?? view.title),
      ),
      // A silo that refuses something answers.
      lostAt && (!error || error.code === 'Unreachable') ? silence(data === undefined ? null : lostAt) : error && problem(error),
      data !== undefined
        ? view.draw(data, { isPast: lostAt !== null })
        : error
          ? view.drawFailed?.()
          : isLoading && h('p', { class: 'empty', role: 'status' }, 'Loading…'),
    ),
  );
}

function problem(error) {
  if (error.status === 401) {
    return note(
      'warn',
      token.get() ? 'The silo does not accept your access token: ' : 'The silo wants to know who you are: ',
      h('a', { href: link('access') }, 'sign in with an access token'),
      '. ',
      h('small', null, error.message),
    );
  }
  if (error.code === 'PermissionDenied') return note('warn', 'You may not see this. ', h('a', { href: link('access') }, 'What may I do?'));
  if (error.status === 503) return note('warn', error.message, ' The page tries again by itself.');
  return note('bad', error.message);
}

/** What is shown is old, and may be wrong by now: the others know. */
function silence(since) {
  const others = otherSilos();
  return note(
    'bad',
    h('b', null, 'The silo does not answer.'),
    since ? ` The page is as it was at ${timeOf(since)}, and tries again by itself. ` : ' The page tries again by itself. ',
    others.length > 0 && [
      'Look at another silo: ',
      joined(others.map(silo => h('a', { key: silo.silo, href: new URL(location.hash, silo.url).href }, silo.silo))),
      '.',
    ],
  );
}

/** Until the silo has said what the caller may do, all that the page offers stays to be refused by the silo. */
async function learnRights(isFirst = true) {
  try {
    await learn();
    // Lists are asked for where he may look.
    if (!isFirst) live?.refresh();
  } catch {
    setTimeout(learnRights, RETRY_MS, false);
  }
  if (live) draw();
}

document.addEventListener('keydown', event => {
  moveInTable(event);
  if (event.key === '/' && !event.target.matches('input, textarea, select') && !document.querySelector('dialog[open]')) {
    event.preventDefault();
    document.getElementById('search').focus();
  }
});
addEventListener('hashchange', show);
addEventListener('signed', () => learnRights().then(show));
// A new policy may have changed what he may do; the page that has put it stays.
addEventListener('rights', () => learnRights());
learnRights();
// Only the overview needs it, unless the silo dies.
readStatus().catch(() => null);
show();
