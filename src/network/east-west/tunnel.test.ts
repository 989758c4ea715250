import assert from "node:assert/strict";
import { test } from "node:test";
import { startTunnel, type TunnelOptions } from "./tunnel.ts";

test("the port of the tunnel's own probes is refused before anything is read or created", async () => {
  await assert.rejects(
    startTunnel({ self: "paris", listenPort: 7421 } as TunnelOptions),
    /TUNNEL_DEVICE_FAILED .* 7421, which the tunnel uses/,
  );
});
