// Follows the three-server tutorial on hardened hosts. Their locales differ, and only Frankfurt's is installed.
import { hardenedHostSetup } from "../hardened-host.ts";
import { followServersTutorial } from "../servers-tutorial.ts";
import { testOnServers } from "../test-on-servers.ts";

await testOnServers(
  import.meta.url,
  {},
  {
    "the commands of the three-server tutorial, on hardened hosts": (lab) =>
      followServersTutorial(lab, (name) => hardenedHostSetup(name === "frankfurt" ? "German" : "missing")),
  },
);
