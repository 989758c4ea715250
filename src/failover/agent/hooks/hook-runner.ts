// Delivers a role change to a webhook, or to a command that takes the arguments of a Patroni callback.
import type { RoleChangeHook } from "../../../core/plan/plan.ts";
import { runUserCommand } from "../../../platform/notify/command.ts";
import { callWebhook } from "../../../platform/notify/webhook.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { HookRunner } from "./role-change.ts";

export const hookRunner =
  (hook: RoleChangeHook, clock: Clock, log: Pick<Log, "warning">): HookRunner =>
  (change, signal) => {
    const { timeoutMs } = hook;
    if (hook.kind === "url")
      return callWebhook({ url: new URL(hook.url), json: JSON.stringify(change), timeoutMs }, clock, signal);
    const argv = [...hook.command, change.event, change.newRole, change.workload];
    const env = {
      OUTLAST_WORKLOAD: change.workload,
      OUTLAST_SITE: change.site,
      OUTLAST_OLD_ROLE: change.oldRole,
      OUTLAST_NEW_ROLE: change.newRole,
      OUTLAST_EPOCH: String(change.epoch ?? ""),
    };
    const onStderr = (text: string) => log.warning(`role change hook ${argv[0]} printed: ${text}`);
    return runUserCommand({ argv, env, input: "", timeoutMs, onStderr }, signal);
  };
