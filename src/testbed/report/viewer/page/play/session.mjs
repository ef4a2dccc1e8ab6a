// The text of the scenario, its history, and the requests to `retrial play`.

import { useEffect, useRef, useState } from "preact";
import { data } from "data";
import { Run } from "run";

const GONE = "retrial play has stopped.";

/** The delay between the last keystroke and a run, in milliseconds. */
const PAUSE = 700;

/** Sends a request, which needs this header and the secret path of the page. Resolves to null if it fails. */
const post = (path, body) =>
  fetch(`.${path}`, { method: "POST", headers: { "X-Retrial": "play" }, body }).catch(() => null);

/** Returns the state of the session with its actions. `shown` is the response for the last text that was valid. */
export const useSession = () => {
  const [state, setState] = useState({ text: data.file.text, saved: data.file.text, earlier: [], problems: [], isBusy: true });
  // Requests wait for each other, so that each click applies to the text that the one before it has returned.
  const { current: own } = useRef({ state, queue: Promise.resolve(), typing: null });
  const update = (change) => setState((own.state = { ...own.state, ...change }));

  const request = async (edit, seed) => {
    const sent = own.state.text;
    update({ isBusy: true, message: "" });
    const response = await post("/run", JSON.stringify({ text: sent, edit, seed }));
    if (!response?.ok && response?.status !== 422) return update({ isBusy: false, message: response ? await response.text() : GONE });
    const { text, problems = [], ...shown } = await response.json();
    // Typing has made the response obsolete, and has asked for another.
    if (own.state.text !== sent) return;
    const earlier = text === sent ? own.state.earlier : [...own.state.earlier, sent];
    update({ text, earlier, problems, seed, isBusy: false, ...(response.ok && { shown: { ...shown, text, run: new Run(shown.run) } }) });
  };
  const enqueue = (task) => (own.queue = own.queue.then(task));
  const run = (edit) => enqueue(() => request(edit, own.state.seed));
  useEffect(() => void run(), []);

  const type = (text) => {
    update({ text, isBusy: true, earlier: own.typing ? own.state.earlier : [...own.state.earlier, own.state.text] });
    clearTimeout(own.typing);
    own.typing = setTimeout(() => {
      own.typing = null;
      run();
    }, PAUSE);
  };
  const undo = () =>
    enqueue(() => {
      const { earlier, seed } = own.state;
      if (earlier.length === 0) return;
      update({ text: earlier.at(-1), earlier: earlier.slice(0, -1) });
      return request(undefined, seed);
    });
  const save = () =>
    enqueue(async () => {
      const { saved, text } = own.state;
      const response = await post("/save", JSON.stringify([saved, text]));
      if (response?.ok) update({ saved: text, message: `Saved as ${data.file.name}.` });
      else update({ message: response ? await response.text() : GONE });
    });
  /** Judges an exercise, and shows the run on which it fails. */
  const judge = () =>
    enqueue(async () => {
      const { text } = own.state;
      update({ judged: { text } });
      const response = await post("/judge", text);
      if (!response?.ok) return update({ judged: null, message: response ? await response.text() : GONE });
      const result = await response.json();
      if (result.failure !== null) await request(undefined, result.failure);
      update({ judged: { text, ...result } });
    });
  return { ...state, edit: run, type, undo, save, judge };
};
