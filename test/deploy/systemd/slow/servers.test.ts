// Follows the tutorial and the installation guide on hardened hosts. Their locales differ, and only Frankfurt's is installed.
import { hardenedHostSetup } from "../hardened-host.ts";
import { followInstallGuide } from "../install-guide.ts";
import { testOnServers } from "../test-on-servers.ts";

await testOnServers(
  import.meta.url,
  {},
  {
    "the commands of the tutorial and the installation guide, on hardened hosts": (lab) =>
      followInstallGuide(lab, (name) => hardenedHostSetup(name === "frankfurt" ? "German" : "missing")),
  },
);
