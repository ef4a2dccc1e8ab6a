// The story of one record, from its send to the commits past it.

import { html, useEffect, useRef } from "preact";
import { t } from "data";
import { seconds } from "time";

/** What comes after `event` is dimmed. If there is `go`, a click on a line calls it with that line's event. */
export const RecordStory = ({ record, event, go, close }) => {
  const box = useRef(null);
  useEffect(() => {
    const opener = document.activeElement;
    box.current.focus({ preventScroll: true });
    box.current.scrollIntoView({ block: "nearest" });
    return () => opener?.focus({ preventScroll: true });
  }, [record.name]);
  return html`<section class="record" ref=${box} tabindex="-1" role="dialog" aria-label=${t("The story of {}", record.name)}
    onKeyDown=${(pressed) => pressed.key === "Escape" && close()}>
    <h2>${t("The story of {}", record.name)} <button onClick=${close}>${t("close")}</button></h2>
    <ol>
      ${record.story.map(
        ([id, at, text, , , isCause], index) => html`<li key=${index} class="${id > event ? "later" : ""} ${isCause ? "cause" : ""}">
          <button disabled=${!go} onClick=${() => go(id)}><time>${seconds(at)}</time> ${text}</button>
        </li>`,
      )}
    </ol>
  </section>`;
};
