// The keyboard: shortcuts, and a field that leads to any machine, record or setting.

/** @import { Input, Run, View } from "./types.d.ts" */
import { html, useLayoutEffect } from "preact";
import { t } from "data";
import { labelOf } from "settings";

/** @type {(target: EventTarget | null) => boolean} */
export const isTextField = (target) => target instanceof Element && target.matches("textarea, input:not([type=radio], [type=range])");

/** Calls the function that `actionOf` returns for a key, in place of what the browser would do.
 * @type {(actionOf: (pressed: KeyboardEvent) => (() => void) | undefined) => void} */
export const useKeys = (actionOf) =>
  useLayoutEffect(() => {
    const handle = (/** @type {KeyboardEvent} */ pressed) => {
      const action = actionOf(pressed);
      if (action) pressed.preventDefault();
      // Space presses a button when it is released.
      if (pressed.type === "keydown") action?.();
    };
    const types = /** @type {const} */ (["keydown", "keyup"]);
    types.forEach((type) => document.addEventListener(type, handle));
    return () => types.forEach((type) => document.removeEventListener(type, handle));
  });

/** @type {(selector: string) => HTMLElement | null} */
export const focus = (selector) => {
  const element = /** @type {HTMLElement | null} */ (document.querySelector(selector));
  element?.focus();
  return element;
};

/** Opens the menu of a machine or the story of a record, or focuses a setting, by a part of its name.
 * @type {(props: { run: Run, view: View, choose: (record: string) => void }) => unknown} */
export const GoTo = ({ run, view, choose }) => {
  const places = [
    ...run.cluster.machines.map(({ name }) => ({ name, go: () => focus(`[data-machine="${CSS.escape(name)}"] .name`)?.click() })),
    ...run.records.map(({ name, label }) => ({ name: label, go: () => choose(name) })),
    ...view.controls.map(({ key }) => ({
      name: labelOf(key),
      go: () => focus(`[data-setting="${CSS.escape(key)}"] :is(select, input:not([type=radio]), input:checked)`),
    })),
    { name: t("Scenario file"), go: () => focus("textarea") },
  ];
  const submit = (/** @type {SubmitEvent & { target: HTMLFormElement }} */ submitted) => {
    submitted.preventDefault();
    const wanted = String(new FormData(submitted.target).get("place")).trim().toLowerCase();
    const named = (/** @type {(name: string) => boolean} */ fits) => places.find(({ name }) => fits(name.toLowerCase()));
    const place = named((name) => name === wanted || name === `#${wanted}`) ?? named((name) => name.includes(wanted));
    const field = submitted.target.querySelector("input");
    if (!wanted || !place) {
      field?.setCustomValidity(t("Nothing has this name."));
      field?.reportValidity();
      return field?.select();
    }
    submitted.target.reset();
    // A story returns the focus to where it was, and here Space would be text.
    focus(".player button");
    place.go();
  };
  return html`<form class="goto" role="search" onSubmit=${submit}>
    <input name="place" onInput=${(/** @type {Input} */ { target }) => target.setCustomValidity("")} list="places" autocomplete="off" aria-label=${t("Go to a machine, a record or a setting")} placeholder=${t("Go to … (press /)")} />
    <datalist id="places">${places.map(({ name }, index) => html`<option key=${index} value=${name} />`)}</datalist>
  </form>`;
};
