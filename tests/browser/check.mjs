// Reads the pages of a failing and of a passing check of mailer.py, and fails if they say something wrong.
// Usage: node check.mjs DIRECTORY CHROMIUM

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import { HOSTILE, crowded } from "./crowded.mjs";

const { chromium } = createRequire(`${process.env.NODE_PATH}/`)("playwright-core");
const [, , directory, executablePath] = process.argv;
const browser = await chromium.launch({ executablePath });
const page = await browser.newPage({ viewport: { width: 1280, height: 900 } });
const problems = [];
page.on("pageerror", (error) => problems.push(error.message));
page.on("request", (it) => it.isNavigationRequest() || /^(blob|data):/.test(it.url()) || problems.push(it.url()));

const open = async (name, fragment = "") => {
  await page.goto(pathToFileURL(`${directory}/${name}.html`).href + fragment);
  await page.waitForSelector(".matrix tbody");
};
const text = async (selector) => {
  await page.waitForSelector(selector);
  return (await page.locator(selector).allInnerTexts()).join(" ").replace(/\s+/g, " ");
};
const boxes = (selector) => page.locator(selector).evaluateAll((all) => all.map((it) => it.getBoundingClientRect().toJSON()));
const row = (title) => `.matrix tr:has(th:text-is("${title}"))`;
const fitsWidth = () => page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);

/** Opens a copy of a page with a changed report and no runs. */
const openChanged = (from, name, change) => {
  const changed = (json) => JSON.stringify({ report: change(JSON.parse(json).report), runs: [] });
  const html = readFileSync(`${directory}/${from}.html`, "utf8").replace(/(?<=id="data">)[^<]*/, (it) => changed(it).replaceAll("<", "\\u003c"));
  writeFileSync(`${directory}/${name}.html`, html);
  return open(name);
};

await open("failing");
assert.match(await text(".result"), /^FAIL mailer loses work/);
assert.match(await text(".outputs"), /POST mail\/send: lost/);
assert.match(await page.getAttribute(".diagram", "aria-label"), /topic signups to program mailer.*program mailer to peer mail/);
assert.match(await text(row("an error response")), /✗ lost/);
assert.match(await text(row("SIGKILL")), /not tried/);
assert.ok((await boxes(".matrix tr:has(td)")).filter((it) => it.bottom <= 900).length >= 40, "most faults are on the first screen");

// From a cell to the violation and back, with keys alone.
await page.locator(`${row("an error response")} a`).first().press("Enter");
assert.match(await text("h1:focus"), /^mailer loses work/);
assert.match(await text(".evidence .now"), /committed offset/);
assert.match(await text(".log li:has(~ .now)"), / dropped <\/script><!--<img src=x onerror=alert\(1\)>/);
const [evidence, log] = await boxes(".evidence, .log");
assert.ok(evidence.top === log.top && log.bottom <= 900, "the log is beside the evidence");
// The mark of the committed offset has just passed the lost record.
await page.waitForSelector(".named + .mark");
const violation = await text(".evidence .now");
await page.keyboard.press("ArrowLeft");
await page.waitForSelector(".named + .mark", { state: "detached" });
const earlier = await text(".evidence .now");
assert.notEqual(earlier, violation);
await page.goBack();
assert.match(await text(".cell:focus"), /✗ lost/);
await page.goForward();
await page.reload();
assert.equal(await text(".evidence .now"), earlier);
await page.getByRole("checkbox").check();
await page.locator(".event-list button", { hasText: "prints:" }).first().click();
await page.keyboard.press("Escape");
await page.waitForSelector(".matrix tbody");

await open("passing", "#finding=99&event=__proto__");
assert.match(await text(".result"), /^PASS/);
assert.match(await text(".claims"), /✓ mailer loses nothing/);
assert.match(await text(".outputs"), /POST mail\/send: at least once/);
await page.locator(`${row("SIGKILL")} a`).first().click();
assert.match(await text(".detail .result"), /mailer duplicates work.* allowed$/);
assert.match(await text(".strip .named"), /^#\d+ 2×$/);
assert.equal(await page.locator(".failure, .bad").count(), 0);
assert.ok(!(await page.content()).includes("not the expected result"));

await openChanged("passing", "clean", (report) => {
  report.matrix.rows.forEach((it) => it.cells.fill({ status: "holds", findings: [] }));
  return { ...report, findings: [], claims: report.claims.filter((it) => it.status === "holds") };
});
assert.match(await text(".result"), /^PASS.*no findings/);

await openChanged("failing", "crowded", crowded);
const overview = await text(".overview");
for (const it of ["INTERRUPTED", "never reached redis totals", "reads the real clock", "not judged", "the check was interrupted", HOSTILE]) {
  assert.ok(overview.includes(it), it);
}
const nodes = await boxes(".node");
const overlap = (a, b) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
assert.ok(nodes.length === 9 && !nodes.some((a) => nodes.some((b) => overlap(a, b))), "no node hides another");
await fitsWidth();
await page.setViewportSize({ width: 390, height: 800 });
await fitsWidth();
await page.locator("a.cell.accepted").first().click();
assert.ok((await text(".recorded")).includes(HOSTILE), "a finding without a run has the evidence of the report");
await fitsWidth();

assert.deepEqual(problems, []);
await browser.close();
