// Server-sent events, read with fetch, as EventSource can't send a token. It connects again by itself, after the last event that came.

import { address, headers } from './api.js';

const RETRY_MS = 1500;

/** Calls `onEvent` with each event's name and data until `signal` is aborted. */
export async function follow(path, query, signal, onEvent) {
  let last = null;
  while (!signal.aborted) {
    try {
      const response = await fetch(address(path, query), {
        headers: headers({ Accept: 'text/event-stream, */*', ...(last === null ? {} : { 'Last-Event-ID': last }) }),
        signal,
        cache: 'no-store',
      });
      // What is refused for good is told by the page's own reads. History that is gone is nothing to wait for.
      if (response.status === 410) last = null;
      else if (response.status >= 400 && response.status < 500 && response.status !== 429) return;
      if (response.ok) {
        for await (const event of eventsOf(response.body)) {
          last = event.id ?? last;
          if (event.name !== 'progress' && event.name !== 'error') onEvent(event.name, event.data);
        }
      }
    } catch {
      // A connection ends whenever a silo or a network does; so it is made again.
    }
    if (signal.aborted) return;
    await new Promise(next => setTimeout(next, RETRY_MS));
  }
}

async function* eventsOf(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let text = '';
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    text += value;
    const events = text.split('\n\n');
    text = events.pop();
    for (const event of events) {
      const fields = { data: '' };
      for (const line of event.split('\n')) {
        const [, name, content] = /^(\w+): ?(.*)$/.exec(line) ?? [];
        if (name === 'data') fields.data += content;
        else if (name === 'id') fields.id = content;
        else if (name === 'event') fields.name = content;
      }
      if (fields.name) yield fields;
    }
  }
}
