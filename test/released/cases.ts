// Command lines as the last release's manual spells them. They stand for users' scripts.
import type { Case } from "./run-cases.ts";

const HISTORY = "evidence/$DRILL/history.jsonl.gz";
const REGISTER = "--model linearizable-register";

/** These need only files: the release's own examples, recorded evidence, `invalid.yaml` and `stale.edn`. */
export const FILE_CASES: readonly Case[] = [
  { line: "check -f examples/postgresql-synchronous.yaml" },
  { line: "check --file invalid.yaml", exit: 2 },
  { line: "check -f absent.yaml", exit: 2 },
  { line: "no-such-command", exit: 2 },
  { line: "judge --list-models", prints: /^linearizable-register /m },
  {
    line: `judge ${HISTORY} ${REGISTER} --model journal --steps 1000000 --time-limit 60s --memory-limit 1GB -o json`,
  },
  { line: `judge stale.edn ${REGISTER} -o json`, exit: 1 },
  {
    line: `judge stale.edn ${REGISTER} --initial 7 --output junit`,
    exit: 1,
    prints: /<failure/,
  },
  { line: "judge stale.edn --model no-such-model", exit: 2 },
  { line: "convert stale.edn stale.jsonl", creates: "stale.jsonl" },
  { line: "drill list --evidence evidence -o json" },
  { line: "drill show $DRILL --evidence evidence -o json" },
  { line: "drill show absent --evidence evidence", exit: 2 },
  { line: "drill report $DRILL --evidence evidence", creates: "evidence/$DRILL/report.html" },
  { line: "drill list -f examples/postgresql-synchronous.yaml -o json" },
];

const SIGNED = "-f signed.yaml --certificates certificates";

/** `signed.yaml` is a plan that requires certificates. */
export const CERTIFICATE_CASES: readonly Case[] = [
  {
    line: `certificates issue ${SIGNED} --authority authority --days 90`,
    upgradeStep: "--people",
    creates: "authority",
  },
  { line: `certificates issue ${SIGNED} --authority authority --user ada --roles look,operate` },
  { line: `certificates show person/ada ${SIGNED}`, prints: /operate/ },
  { line: `certificates renew ${SIGNED} --authority authority --days 100 --all` },
  { line: `certificates list ${SIGNED} -o json` },
  { line: `certificates revoke london ${SIGNED} --authority authority` },
  { line: `certificates list ${SIGNED} --output json -o json`, exit: 1 },
];

const SERVE = "--name disk --size 64MiB --peer-timeout 5";

export const VOLUME_CASES: readonly Case[] = [
  { line: "volume status --folder a", exit: 3 },
  { line: `volume serve --folder a ${SERVE} --listen $HOST:7411 --peer $HOST:7412`, background: true },
  { line: `volume serve --folder b ${SERVE} --listen $HOST:7412 --peer $HOST:7411`, background: true },
  { line: "volume status --json --folder a", wait: true },
  { line: "volume promote --folder a --epoch 1 --new" },
  { line: "volume status --folder a --json", wait: true, prints: /"link":"whole"/ },
  { line: "volume status --folder b --json", wait: true, prints: /"link":"whole"/ },
  { line: "volume attach --folder b --at mounted", exit: 4 },
  { line: "volume demote --folder a" },
  { line: "volume promote --folder b --epoch 2" },
  { line: "volume status --json --folder b", wait: true, prints: /"link":"whole"/ },
  { line: "volume go-alone --folder b", exit: 3 },
  { line: "volume snapshots --in $DIRECTORY/absent", exit: 3 },
  { line: "volume open --in absent --as opened --target-time 2026-01-31T08:15:00Z", exit: 3 },
  { line: "volume drbd promote -f absent.yaml", exit: 2 },
  { line: "volume drbd demote -f absent.yaml", exit: 2 },
];

const REPOSITORY_OPTIONS = "--repository $DIRECTORY/repo --password-file password";
const COUNT = "--query 'postgres: select count(*) from orders'";
const answers = (rows: number): RegExp => new RegExp(`"answers": \\[\\s*"${rows}"`);

/** These use the recorded repository. `$URL` is a running database whose table `orders` has the rows 1 to 10. */
export const RESTORE_CASES: readonly Case[] = [
  { line: `backup list ${REPOSITORY_OPTIONS} -o json` },
  { line: `backup verify ${REPOSITORY_OPTIONS} --read 100%` },
  { line: `backup status ${REPOSITORY_OPTIONS} --rpo 5s --restore-test-every 7d -o json`, exit: 1 },
  { line: "backup list --repository $DIRECTORY/repo --password-file wrong-password", exit: 3 },
  { line: `restore ${REPOSITORY_OPTIONS} --to early --target-time 2020-01-01T00:00:00Z`, exit: 1 },
  {
    line: `restore ${REPOSITORY_OPTIONS} --to dry --workload database --backup 20261225-223232-b331 --dry-run -o json`,
  },
  {
    line: `restore ${REPOSITORY_OPTIONS} --to restored --target-time $TIME ${COUNT} -o json`,
    prints: answers(150),
  },
  {
    line: `restore ${REPOSITORY_OPTIONS} --to searched --target-query 'postgres: select count(*) > 10 from orders' ${COUNT} -o json`,
    prints: answers(150),
  },
  {
    line: "restore-rows --from restored --into $URL --table orders --record record --yes -o json",
    prints: /\b140\b/,
  },
  { line: "restore-rows --undo record --into $URL --yes -o json", prints: /\b140\b/ },
];

const FRESH = "--repository $DIRECTORY/fresh --password-file password --workload files";

/** These back up the directory `files`. */
export const BACKUP_CASES: readonly Case[] = [
  { line: `backup init ${FRESH}` },
  {
    line: `backup run file://$DIRECTORY/files ${FRESH} --every 1h --rpo 1h --keep-last 2 --keep-days 1 --restore-test-every 1h --work-dir work`,
    background: true,
    creates: "work",
  },
  { line: `backup list ${FRESH} -o json`, wait: true, prints: /"provenAt": "/ },
  {
    line: `backup status ${FRESH} --rpo 1h --restore-test-every 1h --listen $HOST:9400`,
    background: true,
  },
  { line: `backup status ${FRESH} --rpo 1h --restore-test-every 1h -o json` },
];

const OPERATOR = "-f plan.yaml --token-file token --by ada --reason maintenance";

/** These run beside three agents, of which paris is the primary. */
export const HEALTHY_CASES: readonly Case[] = [
  { line: "balancer -f plan.yaml --region eu-west --no-kernel-path", background: true },
  { line: "status -f plan.yaml --evidence evidence --listen 127.0.0.1:9400", background: true },
  { line: "status -f plan.yaml --evidence evidence", wait: true },
  { line: "status -f plan.yaml --evidence evidence --timeout 5000 -o json" },
  { line: "route -f plan.yaml --from paris -o json", wait: true, prints: /"paris": \d/ },
];

export const OPERATION_CASES: readonly Case[] = [
  { line: `pause ${OPERATOR} --via paris` },
  { line: `resume ${OPERATOR} --via paris` },
  { line: `switchover ${OPERATOR} --to nowhere`, exit: 2 },
  { line: `switchover ${OPERATOR} --to frankfurt` },
  { line: "history -f plan.yaml --via frankfurt -o json" },
];
