// Lists the certificates in a directory with their expiry dates and problems, and describes a single one.
import type { UserRole } from "../../core/access-control.ts";
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { readText } from "../runtime/files/files.ts";
import {
  certificatePathsIn,
  type HolderCertificateState,
  inspectHolderCertificate,
} from "./certificate-directory.ts";
import { principalFromCertificate } from "./client-authorization.ts";
import { ANONYMOUS_OPERATORS, type CertificateHolder, certificateHolders } from "./holders.ts";
import { readJoinToken } from "./join-token.ts";
import { listUserHolders } from "./users.ts";
import { formatDistinguishedName } from "./validate.ts";

interface CertificateRow {
  readonly name: string;
  readonly endsAt: string | null;
  readonly daysLeft: number | null;
  readonly problem: { readonly code: ErrorCode; readonly what: string } | null;
  /** A user's roles. */
  readonly may?: readonly UserRole[];
}

const DAY_MS = 86_400_000;

/** A holder's own machine has a single certificate, whose addresses identify the holder. */
async function readCertificates(
  plan: RoutingPlan,
  directory: string,
  now: Date,
): Promise<(readonly [CertificateHolder, HolderCertificateState])[]> {
  const users = await listUserHolders(directory);
  const states = await Promise.all(
    [...certificateHolders(plan), ...users].map(
      async (holder) => [holder, await inspectHolderCertificate(directory, holder, now)] as const,
    ),
  );
  if ((await readText(certificatePathsIn(directory).certificate)) !== null) {
    const ownState =
      states.find(([, each]) => !("failure" in each)) ??
      states.find(([, each]) => "failure" in each && each.failure.code !== "CERTIFICATE_OF_ANOTHER");
    return ownState === undefined ? states : [ownState];
  }
  // Certificates from a join token have no files here, and need no attention.
  if ((await readJoinToken(directory, plan.name)) !== null)
    return states.filter(([, each]) => !("failure" in each && each.failure.code === "CERTIFICATE_MISSING"));
  // The shared certificate is optional.
  return states.filter(
    ([holder, each]) =>
      holder !== ANONYMOUS_OPERATORS || !("failure" in each && each.failure.code === "CERTIFICATE_MISSING"),
  );
}

function rowOf(
  [holder, state]: readonly [CertificateHolder, HolderCertificateState],
  now: Date,
): CertificateRow {
  if ("failure" in state) {
    const { code, what } = state.failure;
    return { name: holder.name, endsAt: null, daysLeft: null, problem: { code, what } };
  }
  const { endsAt: expiresAt, leaf } = state.validated;
  const principal = principalFromCertificate(leaf.toLegacyObject(), holder.user !== undefined);
  return {
    name: principal.kind === "person" ? `person/${principal.name}` : holder.name,
    endsAt: expiresAt.toISOString(),
    daysLeft: Math.floor((expiresAt.getTime() - now.getTime()) / DAY_MS),
    problem: null,
    ...(principal.kind === "person" ? { may: principal.roles } : {}),
  };
}

/** A revoked user certificate is intentional, and not a problem. */
const isIntentional = ({ name, problem }: CertificateRow): boolean =>
  problem?.code === "CERTIFICATE_WITHDRAWN" &&
  (name === ANONYMOUS_OPERATORS.name || name.startsWith("person/"));

export const listCertificates = async (
  plan: RoutingPlan,
  directory: string,
  now: Date,
): Promise<CertificateRow[]> =>
  (await readCertificates(plan, directory, now)).map((state) => rowOf(state, now));

export const needsAttention = (row: CertificateRow): boolean => row.problem !== null && !isIntentional(row);

export function formatCertificateList(rows: readonly CertificateRow[]): string[] {
  const width = Math.max(...rows.map(({ name }) => name.length));
  return rows.map(({ name, endsAt: expiresAt, daysLeft, problem, may: roles }) => {
    const description =
      problem === null
        ? `expires on ${expiresAt?.slice(0, 10)}, in ${daysLeft} days${roles === undefined ? "" : `; roles: ${roles.join(", ")}`}`
        : `${problem.code} ${problem.what}`;
    return `${name.padEnd(width)}  ${description}`;
  });
}

export async function describeCertificate(
  plan: RoutingPlan,
  certificates: string,
  name: string,
  now: Date,
): Promise<string[]> {
  const holders = [...certificateHolders(plan), ...(await listUserHolders(certificates))];
  const holder = holders.find((each) => each.name === name);
  if (holder === undefined)
    throw definiteError(
      "UNKNOWN_HOLDER",
      2,
      `there is no certificate for "${name}"`,
      "outlast certificates show",
      `use one of: ${holders.map((each) => each.name).join(", ")}`,
    );
  const state = await inspectHolderCertificate(certificates, holder, now);
  if ("failure" in state) throw new OutlastError(state.failure, 1);
  const { leaf, endsAt: expiresAt } = state.validated;
  return [
    `${name}: ${formatDistinguishedName(leaf.subject)}`,
    `subject alternative names: ${leaf.subjectAltName ?? "none"}`,
    `issuer: ${formatDistinguishedName(leaf.issuer)}`,
    `valid from ${leaf.validFromDate.toISOString()} until ${expiresAt.toISOString()}`,
    `SHA-256: ${leaf.fingerprint256}`,
    `files: ${state.paths.certificate}, ${state.paths.key}, ${state.paths.authority}`,
  ];
}
