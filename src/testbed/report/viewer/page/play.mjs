// Shared by the pages of `retrial play`: requests a run from the server, and shows its page.

import { html, useEffect, useRef, useState } from "preact";

/** The debounce delay between the last edit and a run, in milliseconds. */
const PAUSE = 700;

export const GONE = "retrial play has stopped";

/** Sends a request to `retrial play`, which requires this header and the secret path of the page. Resolves to null if it fails. */
export const post = (path, body, signal) =>
  fetch(`.${path}`, { method: "POST", headers: { "X-Retrial": "play" }, body, signal }).catch(() => null);

/** Runs a text whenever it changes. Returns the page of the run, the errors in the text, and a status line. */
export const useRuns = (text, first) => {
  const [shown, setShown] = useState({ page: "", problems: [], state: "running …" });
  /** Aborts the previous request, whose response is obsolete. */
  const last = useRef(new AbortController());
  const say = (change) => setShown((now) => ({ ...now, ...change }));

  const run = async (seed) => {
    last.current.abort();
    const { signal } = (last.current = new AbortController());
    say({ state: "running …" });
    const response = await post(seed === undefined ? "/run" : `/run?seed=${seed}`, text, signal);
    if (signal.aborted) return;
    if (!response) return say({ state: GONE });
    if (response.status === 422) {
      const problems = await response.json();
      const count = `${problems.length} ${problems.length === 1 ? "error" : "errors"}`;
      return say({ problems, state: `${count}; showing the last valid run` });
    }
    const page = await response.text().catch(() => "");
    if (signal.aborted) return;
    const blob = new Blob([page], { type: "text/html" });
    const state = seed === undefined ? "up to date" : `showing seed ${seed}`;
    say({ page: URL.createObjectURL(blob), problems: [], state });
  };
  useEffect(() => {
    const timer = setTimeout(run, text === first ? 0 : PAUSE, undefined);
    return () => clearTimeout(timer);
  }, [text]);
  useEffect(() => () => shown.page && URL.revokeObjectURL(shown.page), [shown.page]);
  return { ...shown, run, say: (state) => say({ state }) };
};

export const Shown = ({ page }) => html`<iframe title="The run" src=${page || undefined}></iframe>`;
