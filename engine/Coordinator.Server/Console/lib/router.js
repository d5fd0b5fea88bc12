// Addresses within the page: #/held/lock/orders%2F42?kind=lock. Each part is encoded by itself, so names may have any text in them.

export function link(...parts) {
  const query = typeof parts.at(-1) === 'object' ? parts.pop() : {};
  const filled = Object.entries(query).filter(([, value]) => value);
  return `#/${parts.map(part => encodeURIComponent(part)).join('/')}${filled.length ? `?${new URLSearchParams(filled)}` : ''}`;
}

export function current() {
  const [path, query = ''] = location.hash.replace(/^#\/?/, '').split('?');
  return {
    parts: path
      .split('/')
      .map(decode)
      .filter(part => part !== ''),
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

export const go = target => {
  // Whoever asks for the same again wants to see what it is now.
  if (location.hash === target) dispatchEvent(new Event('hashchange'));
  else location.hash = target;
};

/** Changes the address without a new entry in the history: for filters, while somebody types. */
export const replace = target => history.replaceState(null, '', target);

function decode(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
