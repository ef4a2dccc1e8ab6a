// The text of the scenario, its history, and the requests to `retrial play`.

/** @import { Session, SessionState } from "./types.d.ts" */
import { useEffect, useMemo, useState } from "preact";
import { data, t } from "data";
import { Run } from "run";

/** The delay between the last keystroke and a run, in milliseconds. */
const PAUSE = 700;

/** Sends a request, which needs this header and the secret path of the page. Throws an error with a text for the student.
 * @type {(path: string, body: object) => Promise<any>} */
const post = async (path, body) => {
  const request = { method: "POST", headers: { "X-Retrial": "play" }, body: JSON.stringify(body) };
  const response = await fetch(path, request).catch(() => null);
  if (!response) throw new Error(t("retrial play has stopped."));
  if (!response.ok) throw new Error(await response.text());
  return response.json();
};

/** @type {(chinese: boolean) => void} */
const setLanguage = (chinese) => {
  data.words = chinese ? data.chinese : null;
  document.documentElement.lang = chinese ? "zh" : "en";
};

/** Returns the state at the start. The language is that of the address, or else that of the browser.
 * @type {() => SessionState} */
const initial = () => {
  const chinese = (new URLSearchParams(location.search).get("lang") ?? navigator.language).startsWith("zh");
  setLanguage(chinese);
  const { text, exists } = data.file;
  return { text, saved: text, exists, earlier: [], later: [], problems: [], isToml: true, chinese, isBusy: true, message: "" };
};

/** Returns the actions of a session, which pass each new state to `show`.
 * @type {(state: SessionState, show: (state: SessionState) => void) => Omit<Session, keyof SessionState> & { start(): void }} */
const actionsOf = (state, show) => {
  let [queue, typing, asked] = [Promise.resolve(), 0, 0];
  /** @type {(change: Partial<SessionState>) => void} */
  const update = (change) => show((state = { ...state, ...change }));
  /** Edits wait for each other, so that each applies to the text of the one before it. No run waits, and nothing waits for a run.
   * @type {(task: () => Promise<void>) => void} */
  const enqueue = (task) => void (queue = queue.then(() => task()).catch((error) => update({ isBusy: false, message: error.message })));

  /** Asks for the run of the text, which also ends the run that was asked for before. */
  const run = async (judge = false) => {
    const own = (asked = Math.max(Date.now(), asked + 1));
    const { text, seed, chinese } = state;
    update({ isBusy: true });
    const response = await post("run", { text, seed, judge, chinese, asked }).catch((error) => ({ message: error.message }));
    if (own !== asked || text !== state.text) return;
    if (!response.run) return update({ isBusy: false, message: response.message ?? state.message });
    const shown = { run: /** @type {any} */ (new Run(response.run)), text, judged: response.judged };
    update({ isBusy: false, shown, seed: response.judged?.seed ?? seed });
  };
  /** @type {(edit?: object | string) => Promise<void>} */
  const inspect = async (edit) => {
    const { text: sent, view: before, chinese } = state;
    const keys = before?.controls.map(({ key }) => key);
    const { text, problems, view, values } = await post("inspect", { text: sent, edit, keys, chinese });
    // Typing has made the response obsolete, and will ask for another.
    if (state.text !== sent) return;
    const controls = before?.controls.map((control, index) => ({ ...control, value: values?.[index] ?? control.value })) ?? [];
    const history = text === sent ? {} : { earlier: [...state.earlier, sent], later: [], message: "" };
    update({ text, problems, view: view ?? (before && { ...before, controls }), isToml: values !== null, ...history });
    void run();
  };
  /** @type {(text: string, history: Partial<SessionState>) => void} */
  const replace = (text, history) => update({ text, isBusy: true, message: "", obstacle: undefined, ...history });
  /** Moves the text from one list of the history to the other.
   * @type {(from: "earlier" | "later", to: "earlier" | "later") => void} */
  const travel = (from, to) =>
    enqueue(async () => {
      const text = state[from].at(-1);
      if (text === undefined) return;
      clearTimeout(typing);
      typing = 0;
      replace(text, { [from]: state[from].slice(0, -1), [to]: [...state[to], state.text] });
      await inspect();
    });

  return {
    start: () => enqueue(inspect),
    edit: (edit) => {
      update({ isBusy: true });
      enqueue(() => inspect(edit));
    },
    type: (text) => {
      replace(text, { earlier: typing ? state.earlier : [...state.earlier, state.text], later: [] });
      clearTimeout(typing);
      typing = window.setTimeout(() => {
        typing = 0;
        enqueue(inspect);
      }, PAUSE);
    },
    undo: () => travel("earlier", "later"),
    redo: () => travel("later", "earlier"),
    save: (how, before) =>
      enqueue(async () => {
        const { text } = state;
        const response = await post("save", { before: before ?? state.saved, text, how });
        if (!response.name) return update({ obstacle: response, message: "" });
        const saved = response.result === "saved" ? { saved: text, exists: true } : {};
        update({ ...saved, obstacle: undefined, message: t("Saved as {}.", response.name) });
      }),
    load: (text) => {
      replace(text, { saved: text, earlier: [...state.earlier, state.text], later: [] });
      enqueue(inspect);
    },
    dismiss: () => update({ obstacle: undefined }),
    judge: () => enqueue(async () => void run(true)),
    switchLanguage: () => {
      setLanguage(!state.chinese);
      history.replaceState(null, "", `?lang=${document.documentElement.lang}`);
      update({ chinese: !state.chinese, message: "" });
      enqueue(inspect);
    },
  };
};

/** @type {() => Session} */
export const useSession = () => {
  const [state, setState] = useState(initial);
  const actions = useMemo(() => actionsOf(state, setState), []);
  useEffect(actions.start, []);
  return { ...state, ...actions };
};
