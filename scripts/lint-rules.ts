// The linter's rules that are specific to Outlast, in the plugin format that oxlint shares with ESLint.

const DISCARDED =
  "This discards the cause. Report it, or accept only the expected one (src/platform/runtime/files/expected-errors.ts, src/core/text/parse-json.ts, src/core/reported-elsewhere.ts).";

/** The parts of ESTree's nodes and of the rule's context that are used here. */
interface Parameter {
  readonly name?: string;
}
interface Call {
  readonly callee: { readonly property?: { readonly name?: string } };
  readonly arguments: readonly { readonly params?: readonly Parameter[] }[];
}
interface Context {
  report(finding: { readonly node: object; readonly message: string }): void;
}

/** The rule no-unused-vars refuses every other parameter that is never read. */
const isDiscarded = (cause: Parameter | null | undefined): boolean =>
  cause == null || cause.name?.startsWith("_") === true;

/** A method of a promise → the position of the argument that receives a rejection. */
const REJECTION_ARGUMENTS = new Map([
  ["catch", 0],
  ["then", 1],
]);

const noDiscardedError = {
  create: (context: Context) => ({
    CallExpression(call: Call) {
      const handler = call.arguments[REJECTION_ARGUMENTS.get(call.callee.property?.name ?? "") ?? -1];
      if (handler?.params !== undefined && isDiscarded(handler.params[0]))
        context.report({ node: handler, message: DISCARDED });
    },
    CatchClause(clause: { readonly param: Parameter | null }) {
      if (isDiscarded(clause.param)) context.report({ node: clause, message: DISCARDED });
    },
  }),
};

const HIDDEN_TEST =
  "This lets tests count as passed although they did not run or failed. Give every test a body, and select files with --only.";
const TEST_FUNCTIONS = new Set(["test", "it", "describe", "suite"]);
const HIDING_NAMES = new Set(["only", "runOnly", "expectFailure"]);

interface TestCall {
  readonly callee: {
    readonly name?: string;
    readonly object?: { readonly name?: string };
    readonly property?: { readonly name?: string };
  };
  readonly arguments: readonly {
    readonly value?: unknown;
    readonly properties?: readonly { readonly key?: { readonly name?: string } }[];
  }[];
}

function hidesTests({ callee, arguments: values }: TestCall): boolean {
  const method = callee.property?.name ?? "";
  if (HIDING_NAMES.has(method)) return method === "runOnly" || TEST_FUNCTIONS.has(callee.object?.name ?? "");
  if (TEST_FUNCTIONS.has(callee.name ?? "") && values.length === 1)
    return typeof values[0]?.value === "string";
  return (
    TEST_FUNCTIONS.has(callee.name ?? method) &&
    (values[1]?.properties ?? []).some(({ key }) => HIDING_NAMES.has(key?.name ?? ""))
  );
}

const noHiddenTest = {
  create: (context: Context) => ({
    CallExpression(call: TestCall) {
      if (hidesTests(call)) context.report({ node: call, message: HIDDEN_TEST });
    },
  }),
};

export default {
  meta: { name: "outlast" },
  rules: { "no-discarded-error": noDiscardedError, "no-hidden-test": noHiddenTest },
};
