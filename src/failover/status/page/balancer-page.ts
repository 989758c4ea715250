// Renders the status page of a plan that consists of a balancer alone. Pure.
import { isFailing } from "../../../core/problem.ts";
import { type Html, html } from "../../../core/text/html.ts";
import type { BalancerOnlyStatus } from "../../../network/balancer/status/assess.ts";
import { describeDnsAnswer } from "../../../network/balancer/status/format.ts";
import { findingOf } from "./findings.ts";
import { renderPageFrame } from "./frame.ts";

const section = (title: string, columns: readonly string[], rows: readonly (readonly string[])[]): Html =>
  html`<section><h2>${title}</h2><table><thead><tr>${columns.map((name) => html`<th>${name}</th>`)}</tr></thead>
<tbody>${rows.map(
    ([first = "", ...cells]) =>
      html`<tr><th scope="row">${first}</th>${cells.map(
        (cell, index) => html`<td data-name="${columns[index + 1] ?? ""}">${cell}</td>`,
      )}</tr>`,
  )}</tbody></table></section>`;

/** `at` is when the balancers were asked, in RFC 3339. */
export function renderBalancerPage(status: BalancerOnlyStatus, at: string): string {
  const { name, sites, balancers, routes, problems } = status;
  return renderPageFrame({
    name,
    at,
    ageMs: 0,
    findings: problems.map((problem) =>
      findingOf(problem, `${isFailing(problem) ? "Problem" : "Unverified"} at ${problem.where}`),
    ),
    healthy: "Every target passes its health check, and all DNS servers give the same answers.",
    facts: null,
    main: html`${section(
      "Sites",
      ["Site", "State", "Targets", "Check"],
      sites.map(({ site, state, targets, because }) => [site, state, targets.join(", "), because]),
    )}${section(
      "Routes",
      ["Client region", "Sites", "Reason"],
      routes.map(({ region, weights, because }) => [
        region,
        Object.keys(weights).join(", ") || "none",
        because,
      ]),
    )}${section(
      "Balancers",
      ["Balancer", "Responds", "DNS answer for this machine"],
      balancers.map(({ name: location, responds, dns }) => [
        location,
        responds ? "yes" : "no",
        describeDnsAnswer(dns),
      ]),
    )}`,
  });
}
