// Checks the generated rules and commands with real packets on Debian 13's own kernel, in QEMU. The kernel that runs the
// other tests may lack WireGuard and netem.
import { after, before, describe } from "node:test";
import { isRealRoot } from "../../../../src/platform/linux/real-root.ts";
import { fenceChecks } from "../guest/fence-checks.ts";
import { netemChecks } from "../guest/netem-checks.ts";
import { INSTALL_PEER } from "../guest/scripts.ts";
import { tunnelChecks } from "../guest/tunnel-checks.ts";
import { virtualIpChecks } from "../guest/virtual-ip-checks.ts";
import { bootVirtualMachine, type VirtualMachine } from "../guest/virtual-machine.ts";

const skip = !(isRealRoot() && process.arch === "x64") && "needs root on x64, to build the guest";

describe("Debian 13's kernel", { skip }, () => {
  let machine: VirtualMachine | undefined;
  const guest: Pick<VirtualMachine, "run"> = {
    run: (...lines) => machine?.run(...lines) ?? Promise.reject(new Error("the guest did not boot")),
  };

  before(async () => {
    machine = await bootVirtualMachine("13");
    await machine.run(INSTALL_PEER);
  });
  after(() => machine?.[Symbol.asyncDispose]());

  describe("the fence", () => fenceChecks(guest));
  describe("the virtual IP", () => virtualIpChecks(guest));
  describe("the tunnel", () => tunnelChecks(guest));
  describe("netem links", () => netemChecks(guest));
});
