// Edits the value of a key. It is stored only over the version that was read: when somebody else was quicker, both are shown.

import { h } from '../lib/dom.js';
import { dropDraft, keepDraft } from '../lib/drafts.js';
import { beginsAsJson, jsonProblem } from '../lib/json.js';
import { loadKey, saveKey } from '../lib/keys.js';
import { diff } from './diff.js';
import { button, note } from './words.js';

/**
 * @param entry what was read; null: a new key
 * @param text what to begin with
 * @param draft what was typed before, on a page that was left since
 * @param onChange called when it has to be drawn again
 * @param onEnd called when it was stored or given up
 */
export function createEditor({ key, entry, text, draft, onChange, onEnd }) {
  const first = text ?? entry?.text ?? '';
  const state = {
    text: first,
    lineEnd: lineEndOf(first),
    contentType: entry?.contentType ?? 'text/plain; charset=utf-8',
    over: entry,
    theirs: undefined,
    error: null,
    isBusy: false,
    /** Why it was not sent: { at, problem }. */
    mistake: null,
    ...draft,
  };
  const set = changes => {
    Object.assign(state, changes);
    onChange();
  };
  /** As `set`, for what would be lost with the page. A secret value is on the page alone, and a new one may be secret. */
  const type = changes => {
    set(changes);
    const { text, lineEnd, contentType, over } = state;
    if (over && !over.isSecret) keepDraft(key, { text, lineEnd, contentType, over: { ...over, bytes: undefined, text: undefined } });
    else dropDraft(key);
  };
  const end = () => {
    dropDraft(key);
    onEnd();
  };

  /** @param asIs even if it begins as JSON and is none */
  async function save(asIs = false) {
    if (state.isBusy) return;
    const mistake = asIs ? null : mistakeIn(state);
    set({ mistake, error: null });
    if (mistake) return showPlace(mistake.at);
    set({ isBusy: true });
    try {
      await saveKey(key, state.text, state.contentType, state.over?.modifyRevision ?? 0);
      end();
    } catch (error) {
      if (error.code !== 'ConditionFailed') return set({ isBusy: false, error: error.message });
      const theirs = await loadKey(key).catch(() => undefined);
      set({ isBusy: false, theirs, error: theirs === undefined ? "It was changed meanwhile, and can't be read now." : null });
    }
  }

  function showPlace(at) {
    const area = document.querySelector('.editor textarea');
    // To the browser each end of a line is one character.
    const place = state.text.slice(0, at).replaceAll('\r\n', '\n').length;
    area.focus();
    area.setSelectionRange(place, Math.min(area.value.length, place + 1));
  }

  const accept = () => type({ over: state.theirs, theirs: undefined });

  return {
    /** What would be replaced; null: nothing. */
    get over() {
      return state.over;
    },
    draw: () =>
      h(
        'form',
        {
          class: 'editor',
          onSubmit: event => {
            event.preventDefault();
            save();
          },
        },
        h(
          'label',
          { class: 'field' },
          'Value',
          h('textarea', {
            value: state.text,
            rows: Math.min(30, Math.max(6, state.text.split('\n').length + 1)),
            spellcheck: 'false',
            ref: node => node.focus(),
            onInput: event => type({ text: event.target.value.replaceAll('\n', state.lineEnd), mistake: null }),
            onKeyDown: event => {
              if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) save();
            },
          }),
        ),
        h(
          'label',
          { class: 'field' },
          'Content type',
          h('input', { value: state.contentType, required: true, onInput: event => type({ contentType: event.target.value }) }),
        ),
        state.over?.session && note('warn', 'This key is deleted with its session. What you save stays when the session ends.'),
        !state.mistake && mistakeIn(state) && note('warn', 'This is not valid JSON. ', mistakeIn(state).problem),
        state.mistake &&
          note(
            'bad',
            h('b', null, 'Nothing was stored. '),
            state.mistake.problem,
            isSaidToBeJson(state)
              ? ' Applications could not use this value.'
              : [' It begins as JSON, so applications would take it for that. ', button('It is no JSON: store it', () => save(true))],
          ),
        state.error && note('bad', state.error),
        state.theirs !== undefined &&
          h(
            'section',
            { class: 'conflict', role: 'alert' },
            h(
              'h3',
              null,
              state.theirs
                ? `Somebody else has stored version ${state.theirs.version} meanwhile`
                : 'Somebody else has deleted it meanwhile',
            ),
            state.theirs && h('p', null, 'Nothing was overwritten. From theirs to yours:'),
            state.theirs && diff(state.theirs.text, state.text),
            h(
              'div',
              { class: 'actions' },
              button('Go on with mine', accept),
              state.theirs &&
                state.theirs.text !== null &&
                button('Take theirs', () =>
                  type({
                    text: state.theirs.text,
                    lineEnd: lineEndOf(state.theirs.text),
                    contentType: state.theirs.contentType,
                    over: state.theirs,
                    theirs: undefined,
                  }),
                ),
            ),
          ),
        h(
          'div',
          { class: 'actions' },
          h(
            'button',
            { type: 'submit', class: 'main', disabled: state.isBusy || state.theirs !== undefined },
            state.over ? `Save over version ${state.over.version}` : 'Create',
          ),
          button('Cancel', end),
          h('small', null, 'Ctrl+Enter saves'),
        ),
      ),
  };
}

/** A text area gives back '\n' alone: what has '\r\n' everywhere keeps it. */
const lineEndOf = text => (text.includes('\r\n') && !/[\r\n]/.test(text.replaceAll('\r\n', '')) ? '\r\n' : '\n');

const isSaidToBeJson = ({ contentType }) => /[/+]json\b/i.test(contentType);

/** Of what is said to be JSON, or begins as an object or a list: that is how applications read it. Null: nothing is wrong. */
const mistakeIn = state => (isSaidToBeJson(state) || beginsAsJson(state.text) ? jsonProblem(state.text) : null);
