// Follows the tutorial and the installation guide on Debian 12, with its default settings.
import { followInstallGuide } from "../install-guide.ts";
import { testOnServers } from "../test-on-servers.ts";

await testOnServers(
  import.meta.url,
  { release: "12" },
  { "the commands of the tutorial and the installation guide": followInstallGuide },
);
