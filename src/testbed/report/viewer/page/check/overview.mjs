// The first view of a check: its result, what was discovered, what each fault did, and what was not tried.

import { html } from "preact";
import { Diagram, isWide } from "diagram";
import { Matrix } from "matrix";
import { Sign, address, consequence, count, report, toneOf, toneOfOutput } from "report";

const { claims, coverage, findings, outputs } = report;

const RESULTS = { pass: "holds", fail: "failure", interrupted: "allowed" };

const Result = () => {
  const { faults, pairs, points, random } = coverage;
  const facts = [
    `Tried ${faults.tried} of ${count(faults.planned, "fault")} at ${count(points.length, "point")}`,
    pairs.planned > 0 && `${pairs.tried} of ${count(pairs.planned, "pair")}`,
    random > 0 && count(random, "random round"),
    findings.length === 0 && "no findings",
  ];
  return html`<header class="result">
    <strong class="badge ${RESULTS[report.result]}">${report.result.toUpperCase()}</strong>
    <div>
      <h1>${report.headline}</h1>
      <p class="dim">${facts.filter(Boolean).join(" · ")}</p>
    </div>
    <p class="origin dim"><b>retrial check</b> <br />${report.name}, seed ${report.seed}</p>
  </header>`;
};

const Outputs = () => {
  const hasPrograms = new Set(outputs.map((it) => it.of).filter(Boolean)).size > 1;
  return html`<ul class="outputs" aria-label="Delivery semantics">
    ${outputs.map((output) => {
      const tone = toneOfOutput(output);
      return html`<li class=${tone}>
        <${Sign} tone=${tone} />
        <span>
          ${hasPrograms && output.of && `${output.of} → `}${output.name}: <b>${output.verdict.replaceAll("-", " ")}</b>
          ${output.notes.length > 0 && html` <small>(${output.notes.join("; ")})</small>`}
        </span>
      </li>`;
    })}
  </ul>`;
};

const Claim = ({ claim, index }) => {
  const first = findings.findIndex((it) => it.claim === index);
  const extent = `${claim.severity === "allowed" ? "allowed; " : ""}${claim.extent}`;
  // The matrix repeats the faults of a violation, so that list may be cut short.
  return html`<li class=${claim.status === "violated" ? "brief" : ""} title="${claim.observed} ${claim.extent}">
    <${Sign} tone=${toneOf(claim)} /> ${first < 0 ? html`<b>${claim.observed}</b>` : html`<a href=${address(first)}>${claim.observed}</a>`}
    ${" "}<small>${extent}</small>
  </li>`;
};

const Findings = () => html`<section class="card findings">
  <h2>Findings</h2>
  <ol>
    ${findings.map(
      (finding, index) => html`<li>
        <${Sign} tone=${toneOf(finding)} />
        <div>
          <a href=${address(index)}>${finding.title}</a> <small>in ${count(finding.rounds, "round")}</small>
          <p class="dim">${finding.reason ?? finding.violation ?? finding.advice}</p>
        </div>
        <span class="tag ${finding.severity}">${consequence(finding)}</span>
      </li>`,
    )}
  </ol>
</section>`;

const List = ({ title, items }) =>
  items.length > 0 && html`<section class="card list"><h2>${title}</h2><ul>${items.map((it) => html`<li>${it}</li>`)}</ul></section>`;

const untried = () => {
  const reasons = d3.groups(report.matrix.rows.filter((it) => it.untried), (it) => it.untried);
  const name = ({ faults, tried, planned }) => faults.join(" + ") + (tried > 0 && tried < planned ? ` (${planned - tried} of ${planned})` : "");
  return [...reasons.map(([why, rows]) => html`${why}: <span class="dim">${rows.map(name).join(", ")}</span>`), ...coverage.untried];
};

export const Overview = () => html`
  <${Result} />
  ${report.questions.map(
    ({ kind, of, subject, what, answer, command }) => html`<p class="notice unknown">
      <b>${kind === "difference" ? "Is this difference intended?" : "This was not tested. Does that matter?"}</b>
      ${` ${subject}: ${what}. If ${kind === "difference" ? "so" : "not"}, add `}<code>${answer}</code>
      ${` to the contract of ${of}`}${command && html`, with <code>${command}</code>`}.
    </p>`,
  )}
  ${report.warnings.map((it) => html`<p class="notice allowed"><b>Warning:</b> ${it}</p>`)}
  <div class="summary ${isWide ? "wide" : ""}">
    <section class="card flow">
      <h2>Data flow and delivery semantics</h2>
      ${report.topology.nodes.length > 0 && html`<${Diagram} />`}
      <${Outputs} />
    </section>
    <section class="card claims">
      <h2>Claims</h2>
      <ul>${claims.map((claim, index) => html`<${Claim} ...${{ claim, index }} />`)}</ul>
    </section>
  </div>
  <${Matrix} />
  ${findings.length > 0 && html`<${Findings} />`}
  <${List} title="Notes" items=${report.notes} />
  <div class="lists">
    <${List} title="Not tried" items=${untried()} />
    <${List} title="Points for faults" items=${coverage.points} />
    <${List} title="Discovery" items=${report.discovery} />
  </div>
`;
