// Command lines as earlier releases spelled them. Never update a spelling here: these lines stand for users' scripts.
import type { Case } from "./run-cases.ts";

const HISTORY = "evidence/$DRILL/history.jsonl.gz";
const REGISTER = "--model linearizable-register";

/** These need only files: the release's own examples and evidence, `invalid.yaml` and `stale.edn`. */
export const FILE_CASES: readonly Case[] = [
  { first: true, line: "check -f examples/postgresql-synchronous.yaml" },
  { first: true, line: "check --file invalid.yaml", exit: 2 },
  { first: true, line: "check -f absent.yaml", exit: 2 },
  { first: true, line: "no-such-command", exit: 2 },
  { first: true, line: "judge --list-models", prints: /^linearizable-register /m },
  {
    first: true,
    line: `judge ${HISTORY} ${REGISTER} --model journal --steps 1000000 --time-limit 60s --memory-limit 1GB -o json`,
  },
  { first: true, line: `judge stale.edn ${REGISTER} -o json`, exit: 1 },
  {
    first: true,
    line: `judge stale.edn ${REGISTER} --initial 7 --output junit`,
    exit: 1,
    prints: /<failure/,
  },
  { first: true, line: "judge stale.edn --model no-such-model", exit: 2 },
  { first: true, line: "convert stale.edn stale.jsonl", creates: "stale.jsonl" },
  { first: true, line: "drill list --evidence evidence -o json" },
  { first: true, line: "drill show $DRILL --evidence evidence -o json" },
  { first: true, line: "drill show absent --evidence evidence", exit: 2 },
  { first: true, line: "drill report $DRILL --evidence evidence", creates: "evidence/$DRILL/report.html" },
  { line: "drill list -f examples/postgresql-synchronous.yaml -o json" },
];

const SIGNED = "-f signed.yaml --certificates certificates";

/** `signed.yaml` is a plan that requires certificates. */
export const CERTIFICATE_CASES: readonly Case[] = [
  {
    line: `certificates make ${SIGNED} --authority authority --days 90`,
    upgradeStep: "--people",
    creates: "authority",
  },
  { line: `certificates make ${SIGNED} --authority authority --person ada --may look,operate` },
  { line: `certificates show person/ada ${SIGNED}`, prints: /operate/ },
  { line: `certificates renew ${SIGNED} --authority authority --days 100 --all` },
  { line: `certificates list ${SIGNED} -o json` },
  { line: `certificates revoke london ${SIGNED} --authority authority` },
  { line: `certificates list ${SIGNED} --output json -o json`, exit: 1 },
];

const SERVE = "--name disk --size 64MiB --silence 5";

export const VOLUME_CASES: readonly Case[] = [
  { line: "volume status --folder a", exit: 3 },
  { line: `volume serve --folder a ${SERVE} --listen $HOST:7411 --other $HOST:7412`, background: true },
  { line: `volume serve --folder b ${SERVE} --listen $HOST:7412 --other $HOST:7411`, background: true },
  { line: "volume status --json --folder a", wait: true },
  { line: "volume lead --folder a --epoch 1 --new" },
  { line: "volume status --folder a --json", wait: true, prints: /"link":"whole"/ },
  { line: "volume status --folder b --json", wait: true, prints: /"link":"whole"/ },
  { line: "volume attach --folder b --at mounted", exit: 4 },
  { line: "volume follow --folder a" },
  { line: "volume lead --folder b --epoch 2" },
  { line: "volume status --json --folder b", wait: true, prints: /"link":"whole"/ },
  { line: "volume go-alone --folder b", exit: 3 },
  { line: "volume copies --in $DIRECTORY/absent", exit: 3 },
  { line: "volume open --in absent --as opened --at 2026-01-31T08:15:00Z", exit: 3 },
  { line: "volume drbd lead -f absent.yaml", exit: 2 },
  { line: "volume drbd follow -f absent.yaml", exit: 2 },
];

const REPOSITORY_OPTIONS = "--repository $DIRECTORY/repo --password-file password";
const COUNT = "--ask 'postgres: select count(*) from orders'";
const answers = (rows: number): RegExp => new RegExp(`"answers": \\[\\s*"${rows}"`);

/** These use the recorded repository. `$URL` is a running database whose table `orders` has the rows 1 to 10. */
export const RESTORE_CASES: readonly Case[] = [
  { line: `backup list ${REPOSITORY_OPTIONS} -o json` },
  { line: `backup verify ${REPOSITORY_OPTIONS} --read 100%` },
  { line: `backup status ${REPOSITORY_OPTIONS} --recovery-point 5s --prove-every 7d -o json`, exit: 1 },
  { line: "backup list --repository $DIRECTORY/repo --password-file wrong-password", exit: 3 },
  { line: `restore ${REPOSITORY_OPTIONS} --to early --at 2020-01-01T00:00:00Z`, exit: 1 },
  {
    line: `restore ${REPOSITORY_OPTIONS} --to dry --workload database --backup 20261225-223232-b331 --dry-run -o json`,
  },
  { line: `restore ${REPOSITORY_OPTIONS} --to restored --at $TIME ${COUNT} -o json`, prints: answers(150) },
  {
    line: `restore ${REPOSITORY_OPTIONS} --to searched --before-mistake 'postgres: select count(*) > 10 from orders' ${COUNT} -o json`,
    prints: answers(150),
  },
  {
    line: "put-back --from restored --into $URL --table orders --record record --yes -o json",
    prints: /\b140\b/,
  },
  { line: "put-back --undo record --into $URL --yes -o json", prints: /\b140\b/ },
];

const FRESH = "--repository $DIRECTORY/fresh --password-file password --workload files";

/** These back up the directory `files`. */
export const BACKUP_CASES: readonly Case[] = [
  { line: `backup init ${FRESH}` },
  {
    line: `backup run file://$DIRECTORY/files ${FRESH} --every 1h --recovery-point 1h --keep-last 2 --keep-days 1 --prove-every 1h --folder work`,
    background: true,
    creates: "work",
  },
  { line: `backup list ${FRESH} -o json`, wait: true, prints: /"provenAt": "/ },
  {
    line: `backup status ${FRESH} --recovery-point 1h --prove-every 1h --listen $HOST:9400`,
    background: true,
  },
  { line: `backup status ${FRESH} --recovery-point 1h --prove-every 1h -o json` },
];

const OPERATOR = "-f plan.yaml --token-file token --by ada --reason maintenance";

/** These run beside three agents, of which paris is the primary. */
export const HEALTHY_CASES: readonly Case[] = [
  { first: true, line: "balancer -f plan.yaml --region eu-west --no-kernel-path", background: true },
  { first: true, line: "status -f plan.yaml --evidence evidence --listen 127.0.0.1:9400", background: true },
  { first: true, line: "status -f plan.yaml --evidence evidence", wait: true },
  { first: true, line: "status -f plan.yaml --evidence evidence --timeout 5000 -o json" },
  { first: true, line: "route -f plan.yaml --from paris -o json", wait: true, prints: /"paris": \d/ },
];

export const OPERATION_CASES: readonly Case[] = [
  { first: true, line: `pause ${OPERATOR} --via paris` },
  { first: true, line: `resume ${OPERATOR} --via paris` },
  { first: true, line: `switchover ${OPERATOR} --to nowhere`, exit: 2 },
  { first: true, line: `switchover ${OPERATOR} --to frankfurt` },
  { first: true, line: "history -f plan.yaml --via frankfurt -o json" },
];

export const ALL_CASES: readonly Case[] = [
  ...FILE_CASES,
  ...CERTIFICATE_CASES,
  ...VOLUME_CASES,
  ...RESTORE_CASES,
  ...BACKUP_CASES,
  ...HEALTHY_CASES,
  ...OPERATION_CASES,
];
