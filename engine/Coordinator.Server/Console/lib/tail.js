// The end of a list that is given out oldest first, and can be long.

import { read } from './api.js';

const SHOWN = 200;

/** The latest items, the last one first. Their numbers count up without a gap, so the end is found by halving. */
export async function loadTail(path, name, group, signal) {
  const page = async (after, limit) => (await read(path, { group, after: after > 0 ? after : undefined, limit }, signal))[name];
  const [first] = await page(0, 1);
  if (!first) return [];
  // `low` is there; `high` is not.
  let low = first.number,
    step = SHOWN;
  while ((await page(low + step - 1, 1)).length > 0) {
    low += step;
    step *= 2;
  }
  let high = low + step;
  while (high - low > SHOWN) {
    const middle = Math.floor((low + high) / 2);
    if ((await page(middle - 1, 1)).length > 0) low = middle;
    else high = middle;
  }
  return (await page(low - SHOWN, SHOWN * 2)).reverse().slice(0, SHOWN);
}
