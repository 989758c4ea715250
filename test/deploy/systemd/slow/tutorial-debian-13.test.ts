// Follows the three-server tutorial on Debian 13, with its default settings.
import { followServersTutorial } from "../servers-tutorial.ts";
import { testOnServers } from "../test-on-servers.ts";

await testOnServers(
  import.meta.url,
  { release: "13" },
  { "the commands of the three-server tutorial": followServersTutorial },
);
