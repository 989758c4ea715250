// Probes etcd's client port with a request for its version, which needs no etcd user.
import { httpPortProbe } from "../../platform/protocols/http/port-probe.ts";
import type { CreateClientProbe } from "../contracts/client-probe.ts";

export const etcdClientProbe: CreateClientProbe = () => httpPortProbe("/version", true);
