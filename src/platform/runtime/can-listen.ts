// Tests whether a server could listen on an address of this host.
import { createServer } from "node:net";

/** With port 0, only the address is tested. "*" stands for all addresses, as in PostgreSQL and MariaDB. */
export const canListen = (port: number, address = "127.0.0.1"): Promise<boolean> =>
  new Promise((resolve) => {
    if (!(port >= 0 && port < 2 ** 16)) return resolve(false);
    const probe = createServer().once("error", () => resolve(false));
    probe.listen(port, address === "*" ? "0.0.0.0" : address, () => probe.close(() => resolve(true)));
  });
