// The page of a check. The fragment of its address selects the overview or a finding.

import { html, render } from "preact";
import { FindingView } from "finding";
import { Overview } from "overview";
import { report } from "report";

const { title } = document;
const overview = html`<${Overview} />`;
/** The scroll position and the focus of the overview, while a finding hides it. */
let left = null;
let visits = 0;

const show = () => {
  const query = new URLSearchParams(location.hash.slice(1));
  const [number, row, column, event] = ["finding", "row", "column", "event"].map((key) => parseInt(query.get(key), 10));
  const index = number - 1;
  const finding = report.findings[index];
  if (finding) left ??= { top: scrollY, focus: document.activeElement };
  document.title = finding?.title ?? title;
  visits += 1;
  render(
    html`<main class="check">
      <div class="overview" hidden=${!!finding}>${overview}</div>
      ${finding && html`<${FindingView} key=${visits} ...${{ index, row, column, event }} />`}
    </main>`,
    document.getElementById("page"),
  );
  if (finding) {
    scrollTo(0, 0);
    document.querySelector(".detail h1").focus();
  } else if (left) {
    scrollTo(0, left.top);
    left.focus.focus({ preventScroll: true });
    left = null;
  }
};

history.scrollRestoration = "manual";
addEventListener("hashchange", show);
show();
