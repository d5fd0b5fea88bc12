// The silos as the last status told them: where to look when this one does not answer, and what all of them warn of.

import { read } from './api.js';

let others = [];

/** /v1/status. It wakes no group. */
export async function readStatus(signal) {
  const status = await read('v1/status', {}, signal);
  others = (status.silos ?? []).filter(silo => silo.link !== 'self' && silo.url);
  return status;
}

/** With an address, those first that could be reached from here. */
export const otherSilos = () => [...others].sort((one, other) => (other.link === 'up') - (one.link === 'up'));

/** What will hurt later, of all silos: { silo, code, detail }; `silo` is null where there is a single one. */
export function warningsOf({ silos, warnings }) {
  const telling = (silos ?? []).filter(silo => silo.warnings);
  // An earlier program tells its own alone.
  if (telling.length === 0) return (warnings ?? []).map(warning => ({ silo: null, ...warning }));
  return telling.flatMap(({ silo, warnings: told }) => told.map(warning => ({ silo, ...warning })));
}

/** The version without what only its builder wants to know. */
export const programOf = silo => silo.program?.replace(/(\+.{8}).*/, '$1') ?? '';
