// Reads PostgreSQL settings from the agents, and formats them by setting and site.
import { type SettingsResponse, settingsResponseSchema } from "../../core/api/operations.ts";
import { HIDDEN_SETTING_VALUE } from "../../core/failover/setting-changes.ts";
import { type AgentSession, callAgent } from "./call-agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";

type SiteSettings = SettingsResponse | { readonly site: string; readonly error: string };

export function querySettings(
  agents: AgentSession["agents"],
  names: readonly string[],
  token: string | null,
  signal: AbortSignal,
): Promise<SiteSettings[]> {
  const path = `${AGENT_ROUTES.settings.path}?names=${names.join(",")}`;
  return Promise.all(
    agents.map(async ([site, baseUrl]): Promise<SiteSettings> => {
      const response = await callAgent(baseUrl, path, signal, { token });
      if (response?.status === 200) return settingsResponseSchema.parse(response.body);
      if (response === null) return { site, error: "the agent does not respond" };
      const { error } = response.body as { error: string };
      return { site, error };
    }),
  );
}

export function formatSiteSettings(sites: readonly SettingsResponse[]): string[] {
  const rows = sites.flatMap(({ site, settings }) => settings.map((setting) => ({ site, ...setting })));
  if (rows.length === 0) return sites.length === 0 ? [] : ["nothing is set with 'outlast config set'"];
  const width = Math.max(...sites.map(({ site }) => site.length));
  return [...Map.groupBy(rows, ({ name }) => name)].flatMap(([name, group]) => {
    // Only an agent that knows the token shows a secret.
    const configured =
      (group.find((row) => row.configured !== HIDDEN_SETTING_VALUE) ?? group[0])?.configured ?? null;
    return [
      configured === null ? name : `${name} = ${configured}`,
      ...group.map(
        ({ site, value, pendingRestart }) =>
          `  ${site.padEnd(width)}  ${value ?? "(not defined)"}${pendingRestart ? "  (restart pending)" : ""}`,
      ),
    ];
  });
}
