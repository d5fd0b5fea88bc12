// Where JSON is broken. Settings may have comments, and a comma at the end of a list or an object, as in appsettings.json.

const SPACE = /(?:\s|\/\/[^\n]*|\/\*[\s\S]*?\*\/)*/y;
const STRING = /"(?:[^"\\\u0000-\u001f]|\\(?:["\\/bfnrt]|u[\da-fA-F]{4}))*"/y;
const LITERAL = /(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)(?![\w.+-])/y;
const NEXT = /"[^"\n]{0,20}"?|[\w.+-]{1,20}|./y;

class Broken extends Error {}

/** As an object or a list, perhaps after a comment. */
export const beginsAsJson = text => /^(?:\s|\/\/[^\n]*|\/\*[\s\S]*?\*\/)*[[{]/.test(text);

/** @returns null: it is JSON; otherwise { at, problem }: how many characters are before the mistake, and what it is, with its line */
export function jsonProblem(text) {
  try {
    JSON.parse(plain(text));
    return null;
  } catch {
    return mistakeIn(text);
  }
}

/** What stands in quotes is kept. */
const plain = text =>
  text
    .replace(/("(?:\\.|[^"\\])*")|\/\/[^\n]*|\/\*[\s\S]*?\*\//g, (_, quoted) => quoted ?? ' ')
    .replace(/("(?:\\.|[^"\\])*")|,(?=\s*[}\]])/g, (_, quoted) => quoted ?? '');

function mistakeIn(text) {
  let at = 0;
  const see = pattern => {
    pattern.lastIndex = at;
    return pattern.exec(text)?.[0] ?? '';
  };
  const take = pattern => {
    const found = see(pattern);
    at += found.length;
    return found;
  };
  const takeSign = sign => {
    take(SPACE);
    const isThere = text[at] === sign;
    at += isThere ? 1 : 0;
    return isThere;
  };
  const fail = problem => {
    throw new Broken(problem);
  };
  const lack = what => fail(`${what} is missing ${at < text.length ? `before ${see(NEXT)}` : 'at the end'}`);
  const string = () => take(STRING) || fail('what begins with " has no end on its line, or a \\ in it that means nothing');
  const items = (end, item) => {
    while (!takeSign(end)) {
      item();
      if (!takeSign(',') && text[at] !== end) lack(`a comma or ${end}`);
    }
  };
  const value = () => {
    if (takeSign('{')) {
      items('}', () => {
        if (text[at] !== '"') lack('a name in double quotes');
        string();
        if (!takeSign(':')) lack('a colon');
        value();
      });
    } else if (takeSign('[')) items(']', value);
    else if (text[at] === '"') string();
    else if (!take(LITERAL)) lack('a value');
  };
  try {
    value();
    take(SPACE);
    fail(at < text.length ? `${see(NEXT)} is too much` : 'it is no JSON');
  } catch (error) {
    // Otherwise it is nested too deeply to be looked through.
    const problem = error instanceof Broken ? error.message : 'it is no JSON';
    return { at, problem: `Line ${text.slice(0, at).split('\n').length}: ${problem}.` };
  }
}
