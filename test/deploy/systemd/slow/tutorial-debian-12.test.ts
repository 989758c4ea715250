// Follows the three-server tutorial on Debian 12, with its default settings.
import { followServersTutorial } from "../servers-tutorial.ts";
import { testOnServers } from "../test-on-servers.ts";

await testOnServers(
  import.meta.url,
  { release: "12" },
  { "the commands of the three-server tutorial": followServersTutorial },
);
