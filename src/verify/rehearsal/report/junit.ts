// Formats the result of a rehearsal as JUnit XML, which CI systems display as tests. Pure.
import { type Html, html as xml } from "../../../core/text/html.ts";
import { problemFromJson, problemLines } from "../../../core/problem.ts";
import type { RehearsalResult } from "../result.ts";
import { rehearsalText } from "./text.ts";
import { checkDetail, headline } from "./wording.ts";

interface TestCase {
  readonly name: string;
  /** Null if it passed. An error says nothing about the backup. */
  readonly element: "failure" | "error" | "skipped" | null;
  readonly message: string;
  readonly text?: string;
}

const ELEMENTS = { passed: null, failed: "failure", inconclusive: "error", untested: "error" } as const;

function testCases(result: RehearsalResult): TestCase[] {
  const { outcome, problems, checks } = result.status;
  const text = problems.map(problemFromJson).flatMap(problemLines).join("\n");
  return [
    { name: "the recovery succeeds", element: ELEMENTS[outcome], message: headline(result), text },
    ...checks.map(
      (check): TestCase => ({
        name: check.name,
        element: check.passed === null ? "skipped" : check.passed ? null : "failure",
        message: checkDetail(check) || "not run",
      }),
    ),
  ];
}

export function rehearsalJunit(result: RehearsalResult): string {
  const { name, start, host } = result.metadata;
  const { phasesMs, verificationMs } = result.status;
  const cases = testCases(result);
  const count = (element: TestCase["element"]) => cases.filter((each) => each.element === element).length;
  const seconds = Object.values(phasesMs).reduce((sum, ms) => sum + ms, verificationMs) / 1_000;
  const totals = xml`tests="${cases.length}" failures="${count("failure")}" errors="${count("error")}" time="${seconds}"`;
  const caseOf = ({ element, message, text = "", ...test }: TestCase): Html =>
    xml`    <testcase classname="${name}" name="${test.name}">${element === null ? null : xml`<${element} message="${message}">${text}</${element}>`}</testcase>\n`;
  const document = xml`<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="outlast rehearse" ${totals}>
  <testsuite name="${name}" ${totals} skipped="${count("skipped")}" timestamp="${start.slice(0, 19)}" hostname="${host}">
${cases.map(caseOf)}    <system-out>${rehearsalText(result)}</system-out>
  </testsuite>
</testsuites>`;
  // XML has no escape for these characters.
  return document.html.replaceAll(/(?![\n\t])[\p{Cc}\p{Cs}\uFFFE\uFFFF]/gu, "");
}
