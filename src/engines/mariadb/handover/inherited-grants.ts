// Decides the routine grants of a new primary, which may have been promoted before they were corrected
// (routine-privileges.ts). It compares them with its predecessor's record, and with the statements after that. Pure.
//
//   a recorded routine   a recorded grant is missing                          granted
//                        the definer has granted itself the routine           revoked
//   a newer routine      the definer has the grant, but cannot create         revoked
//                        the definer has the grant, and can create            reported
//                        another account can have created it, and needs one   reported
//
// If a later statement may explain a difference, the grant is reported instead of changed.
import { quoteMariadbIdentifier } from "../backup/base/column-values.ts";
import { sqlTokens, unquoteToken } from "../sql-tokens.ts";
import type { RecentBinlog } from "./recent-binlog.ts";
import type { AccountPrivileges } from "./routine-creators.ts";

/** The privileges that the server grants automatically, as mysql.procs_priv spells them. */
export const AUTOMATIC_PRIVILEGES = ["Execute", "Alter Routine"];

/** A routine, with an account that has EXECUTE or ALTER ROUTINE on it, or with null if none has. Both are quoted. */
export interface RoutineGrant {
  readonly routine: string;
  readonly created: string;
  readonly account: string | null;
  readonly isDefiner: boolean;
  readonly isSelfGranted: boolean;
  /** Set if the account has only this one of the two privileges. */
  readonly only?: string;
}

export interface GrantHistory {
  readonly recorded: readonly RoutineGrant[];
  readonly binlog: RecentBinlog;
  /** By database. */
  readonly accounts: ReadonlyMap<string, readonly AccountPrivileges[]>;
}

export interface GrantDecisions {
  readonly corrections: readonly string[];
  /** The grants that the operator has to check. */
  readonly unverified: readonly string[];
}

const identifiersOf = (quoted: string): string[] =>
  sqlTokens(quoted)
    .filter((token) => token.startsWith("`"))
    .map((token) => unquoteToken(token));
export const databaseOf = ({ routine }: RoutineGrant): string => identifiersOf(routine)[0] ?? "";
const quotedAccount = ({ user, host }: AccountPrivileges): string =>
  `${quoteMariadbIdentifier(user)}@${quoteMariadbIdentifier(host)}`;
const privilegesOf = (grant: RoutineGrant | undefined): readonly string[] =>
  grant === undefined ? [] : grant.only === undefined ? AUTOMATIC_PRIVILEGES : [grant.only];

/** Statements are matched in lower case, by their kind and by the names that they contain. */
const CREATES_ROUTINE =
  /\bcreate (?:or replace )?(?:definer = .*? )?(?:aggregate )?(?:procedure|function|package) /;
const GRANTS = /\bgrant /;
const REMOVES_PRIVILEGES = /\b(?:revoke|(?:drop|rename|or replace) (?:user|role)) /;
/** These can affect an account without naming it. */
const AFFECTS_ANYONE = /\b(?:flush .*privileges|(?:drop|or replace) role |rename user )/;
/** After these, the account that created a routine may no longer look as if it could have, or as if it needed a grant. */
const HIDES_CREATOR =
  /\b(?:revoke (?:.*\b(?:all|super|set user|create routine)\b|(?!.* on ))|grant .*\b(?:all|execute|alter routine)\b.* on (?:\S+ \. )?\* )/;

type Statements = readonly string[];
const normalise = (text: string): string =>
  ` ${sqlTokens(text)
    .map((token) => unquoteToken(token))
    .join(" ")} `.toLowerCase();
const matches =
  (kind: RegExp, ...names: readonly string[]) =>
  (statement: string) =>
    kind.test(statement) && names.every((name) => statement.includes(` ${name.toLowerCase()} `));
const userOf = (account: string): string => identifiersOf(account)[0] ?? "";

interface RoutineState {
  readonly routine: string;
  readonly currentGrants: readonly RoutineGrant[];
  readonly recorded: readonly RoutineGrant[];
  readonly accounts: readonly AccountPrivileges[];
  /** Those since the record. */
  readonly statements: Statements;
  readonly hasGap: boolean;
}

function decideRoutine({
  routine,
  currentGrants,
  recorded,
  accounts,
  statements,
  hasGap,
}: RoutineState): GrantDecisions {
  const corrections: string[] = [];
  const unverified: string[] = [];
  const name = identifiersOf(routine)[1] ?? "";
  const creationIndex = statements.findIndex(matches(CREATES_ROUTINE, name));
  const isNew = creationIndex >= 0 || recorded[0]?.created !== currentGrants[0]?.created;
  const sinceCreation = statements.slice(creationIndex + 1);
  const heldBy = (account: string, grants: readonly RoutineGrant[]) =>
    privilegesOf(grants.find((grant) => grant.account === account));
  const findAccount = (account: string) => accounts.find((each) => quotedAccount(each) === account);
  const mayHaveLost = (account: string, candidates: Statements) =>
    hasGap ||
    candidates.some(matches(REMOVES_PRIVILEGES, userOf(account))) ||
    candidates.some(matches(AFFECTS_ANYONE));

  for (const { account, isDefiner, isSelfGranted, only } of currentGrants) {
    if (account === null || !isDefiner || only !== undefined) continue;
    const extraPrivileges = AUTOMATIC_PRIVILEGES.filter((each) => !heldBy(account, recorded).includes(each));
    // If the routine was dropped and created again, the recorded grant says nothing about the new one.
    const canBeCreator = findAccount(account)?.canCreate !== false;
    if (extraPrivileges.length === 0 && (!isNew || canBeCreator)) continue;
    const mayBeRight =
      !isSelfGranted ||
      statements.some(matches(GRANTS, name, userOf(account))) ||
      (isNew &&
        (canBeCreator ||
          extraPrivileges.length < AUTOMATIC_PRIVILEGES.length ||
          mayHaveLost(account, sinceCreation) ||
          sinceCreation.some(matches(/\brevoke .*\b(?:all|create routine)\b|\brevoke (?!.* on )/))));
    if (mayBeRight) unverified.push(account);
    else corrections.push(`REVOKE ${extraPrivileges.join(", ")} ON ${routine} FROM ${account}`);
  }

  for (const { account } of recorded) {
    if (account === null) continue;
    const missing = heldBy(account, recorded).filter(
      (each) => !heldBy(account, currentGrants).includes(each),
    );
    if (missing.length === 0) continue;
    if (findAccount(account) === undefined) {
      if (hasGap || statements.some(matches(/\brename user /))) unverified.push(account);
    } else if (isNew || mayHaveLost(account, statements)) unverified.push(account);
    else corrections.push(`GRANT ${missing.join(", ")} ON ${routine} TO ${account}`);
  }

  if (isNew) {
    const creators = accounts.filter((each) => each.canCreate && each.canNameDefiner && !each.needsNoGrant);
    unverified.push(
      ...creators
        .map(quotedAccount)
        .filter((account) => heldBy(account, currentGrants).length < AUTOMATIC_PRIVILEGES.length),
    );
    const isCreatorHidden =
      creationIndex < 0 ||
      sinceCreation.some((each) => HIDES_CREATOR.test(each) || AFFECTS_ANYONE.test(each));
    if (isCreatorHidden && unverified.length === 0) unverified.push("its creator");
  }
  return { corrections, unverified: unverified.map((account) => `${routine} for ${account}`) };
}

/** Leaves out the routines that are as recorded, so that the accounts of their databases need not be read. */
export function grantsOfChangedRoutines(
  currentGrants: readonly RoutineGrant[],
  { recorded, binlog }: Omit<GrantHistory, "accounts">,
): RoutineGrant[] {
  const creations = binlog.statements.map(({ text }) => normalise(text)).filter(matches(CREATES_ROUTINE));
  const records = Map.groupBy(recorded, ({ routine }) => routine);
  const summary = (grants: readonly RoutineGrant[] = []) =>
    grants
      .map(({ created, account, only }) => JSON.stringify([created, account, only]))
      .sort()
      .join();
  return [...Map.groupBy(currentGrants, ({ routine }) => routine)].flatMap(([routine, grants]) =>
    summary(grants) !== summary(records.get(routine)) ||
    creations.some(matches(CREATES_ROUTINE, identifiersOf(routine)[1] ?? ""))
      ? grants
      : [],
  );
}

export function decideRoutineGrants(
  currentGrants: readonly RoutineGrant[],
  { recorded, binlog, accounts }: GrantHistory,
): GrantDecisions {
  const statements = binlog.statements.map(({ text }) => normalise(text));
  const records = Map.groupBy(recorded, ({ routine }) => routine);
  const decisions = [...Map.groupBy(currentGrants, ({ routine }) => routine)].map(([routine, grants]) =>
    decideRoutine({
      routine,
      currentGrants: grants,
      recorded: records.get(routine) ?? [],
      accounts: accounts.get(identifiersOf(routine)[0] ?? "") ?? [],
      statements,
      hasGap: binlog.gap !== null,
    }),
  );
  return {
    corrections: decisions.flatMap(({ corrections }) => corrections),
    unverified: decisions.flatMap(({ unverified }) => unverified),
  };
}
