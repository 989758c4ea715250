// Defines the schema of `spec.workload.program`, an application for which Outlast has no driver.
import * as z from "zod";
import type { ProgramSpec } from "../../core/plan/program.ts";
import { parseDurationMs, POSITIVE_DURATION_PATTERN } from "../../core/text/units.ts";
import { expected } from "../../platform/yaml/expected.ts";

/** An argument list, which is run without a shell. */
const command = (example: string) => {
  const what = expected(`a command as a list of arguments such as ${example}`);
  return z.array(z.string(what), what).min(1, what);
};
const PORT = expected("a port from 1 to 65535");
const CLAIM = expected('the name of a claim such as "data-redis-0"');
const CLAIM_NAME = /^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/;
const CLAIMS_MAX = 32;
const CLAIMS = expected(`a list of 1 to ${CLAIMS_MAX} claims`);
const USER = expected('the name of an account such as "redis"');
const USER_NAME = /^[A-Za-z_][\w.-]*$/;
const PATH = /^\/[!-~]*$/;

const probe = z.strictObject({
  command: command('[redis-cli, -h, "{address}", ping]').optional(),
  http: z
    .strictObject({
      path: z.string(expected('a path such as "/health"')).regex(PATH, expected('a path such as "/health"')),
    })
    .optional(),
  tcp: z.strictObject({}).optional(),
  timeout: z
    .string(expected('a positive duration such as "1s"'))
    .regex(POSITIVE_DURATION_PATTERN, expected('a positive duration such as "1s"'))
    .default("1s"),
});

export const programSchema = z.strictObject({
  command: command('[redis-server, --dir, "{data}"]').optional(),
  user: z.string(USER).regex(USER_NAME, USER).optional(),
  claims: z
    .array(z.string(CLAIM).max(253, CLAIM).regex(CLAIM_NAME, CLAIM), CLAIMS)
    .min(1, CLAIMS)
    .max(CLAIMS_MAX, CLAIMS)
    .optional(),
  port: z.int(PORT).min(1, PORT).max(65_535, PORT),
  probe: probe.optional(),
  stop: z.enum(["SIGTERM", "SIGINT"], expected('"SIGTERM" or "SIGINT"')).default("SIGTERM"),
  clients: z
    .strictObject({
      write: command('[redis-cli, -h, "{address}", set, "{key}", "{value}"]'),
      read: command('[redis-cli, -h, "{address}", get, "{key}"]'),
    })
    .optional(),
});
export type ProgramDocument = z.output<typeof programSchema>;

/** Returns the kinds of probe that are set. */
export const configuredProbes = ({ probe: written }: Pick<ProgramDocument, "probe">) =>
  (["command", "http", "tcp"] as const).filter((kind) => written?.[kind] !== undefined);

function toProbe({ command: argv, http }: z.output<typeof probe>): ProgramSpec["probe"] {
  if (argv !== undefined) return { kind: "command", command: argv };
  return http === undefined ? { kind: "tcp" } : { kind: "http", path: http.path };
}

export const toProgram = ({
  command: argv = [],
  user,
  claims,
  probe: written = probe.parse({}),
  clients,
  ...program
}: ProgramDocument): ProgramSpec => ({
  command: argv,
  ...(user === undefined ? {} : { user }),
  ...(claims === undefined ? {} : { claims }),
  ...program,
  probe: toProbe(written),
  probeTimeoutMs: parseDurationMs(written.timeout) ?? 0,
  ...(clients === undefined ? {} : { clients }),
});
