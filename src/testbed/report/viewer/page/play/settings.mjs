// The settings that a student can change without typing. They always have the values of the file.

/** @import { Control, Input, Session } from "./types.d.ts" */
import { html, useEffect, useRef } from "preact";
import { t } from "data";

/** Returns the page's words for the keys and values that are Retrial's own. Kafka's names stay as they are.
 * @type {() => Record<string, string>} */
const ownWords = () => ({
  "": t("default"),
  "app.loop": t("poll loop"),
  "app.effect": t("effect"),
  "replication-factor": t("replication-factor"),
  poll: t("poll"),
  process: t("process"),
  commit: t("commit"),
  "begin-transaction": t("begin-transaction"),
  "send-offsets": t("send-offsets"),
  "commit-transaction": t("commit-transaction"),
  append: t("append"),
  upsert: t("upsert"),
  produce: t("produce"),
  none: t("none"),
});

/** @type {(text: string) => string} */
const word = (text) => (Object.hasOwn(ownWords(), text) ? ownWords()[text] : text);

/** `producers.shop.config.acks` is `shop: acks`.
 * @type {(key: string) => string} */
export const labelOf = (key) => {
  const [, name, ...rest] = key.split(".");
  return rest.length > 0 ? t("{}: {}", name, word(rest.join(".").replace(/^config\./, ""))) : key;
};

/** Writes a list of steps as `poll → commit`.
 * @type {(value: string) => string} */
const shown = (value) => (value.startsWith('["') ? [...value.matchAll(/"(.*?)"/g)].map(([, step]) => word(step)).join(" → ") : word(value));

/** @type {(props: { control: Control, session: Session }) => unknown} */
const Setting = ({ control: { key, value, choices, meaning }, session }) => {
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  // A value in the markup would overwrite what is being typed.
  useEffect(() => void (input.current && (input.current.value = value)), [value, session.text]);
  const set = (/** @type {Input} */ { target }) => session.edit({ set: { key, value: target.value.trim() } });
  const all = [...new Set([...choices, value])];
  // A list of steps is too long for a menu.
  if (choices[0]?.startsWith("[")) {
    return html`<div class="loops" role="radiogroup" aria-label=${labelOf(key)} title=${meaning} data-setting=${key}>
      <span>${labelOf(key)}</span>
      ${all.map((choice) => html`<label key=${choice}>
        <input type="radio" name=${key} value=${choice} checked=${choice === value} onChange=${set} />${shown(choice)}
      </label>`)}
    </div>`;
  }
  return html`<label class="field" title=${meaning} data-setting=${key}>
    <span>${labelOf(key)}</span>
    ${choices.length > 0
      ? html`<select value=${value} onChange=${set}>
          ${all.map((choice) => html`<option key=${choice} value=${choice}>${shown(choice)}</option>`)}
        </select>`
      : html`<input ref=${input} placeholder=${t("default")} onChange=${set} />`}
  </label>`;
};

/** @type {(props: { controls: Control[], session: Session }) => unknown} */
export const Settings = ({ controls, session }) =>
  controls.length > 0 &&
  html`<fieldset class="settings" disabled=${!session.isToml} aria-label=${t("Settings")}>
    <h2>${t("Settings")}</h2>
    ${controls.map((control) => html`<${Setting} key=${control.key} ...${{ control, session }} />`)}
  </fieldset>`;
