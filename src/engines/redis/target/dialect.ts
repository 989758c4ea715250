// The Redis and Valkey URLs. The TLS options are named as in redis-py.
import { type ConnectionDialect, describeDialect } from "../../connection-string/dialect.ts";

export const REDIS_DIALECT: ConnectionDialect = describeDialect({
  schemes: ["redis", "rediss", "valkey", "valkeys"].flatMap((scheme) => [
    scheme,
    `${scheme}+sentinel`,
    `${scheme}-sentinel`, // as in Lettuce
    `${scheme}+cluster`,
  ]),
  loneUserIsSecret: true, // redis-cli reads redis://WORD@HOST as a password
  reference: {
    product: "Redis and Valkey",
    examples: [
      "redis://cache1,cache2/0?wait=1",
      "redis+sentinel://sentinel1,sentinel2/mymaster",
      "rediss+cluster://node1,node2",
    ],
    options: {
      db: "Database number, instead of the path",
      username: "ACL user",
      password: "Password; or set `REDISCLI_AUTH`",
      wait: "Replicas that must have a write within 1 s before it counts as acknowledged. Default: 0",
      sentinelMasterId: "Name of the Sentinel service, instead of the path",
      sentinel_username: "User at the sentinels",
      sentinel_password: "Password at the sentinels",
      ssl_ca_certs: "File of the CA certificates",
      ssl_certfile: "File of the client certificate",
      ssl_keyfile: "File of the client key",
      ssl_cert_reqs: "`none` does not verify the server's certificate. Default: `required`",
      ssl_check_hostname: "`false` does not verify the server's name",
    },
    durability: "`wait`. Redis replicates asynchronously, so a failover can lose acknowledged writes",
    namespace: "Keys that begin with `outlast:measure:`",
    privileges:
      "`~outlast:measure:* +zadd +zrem +zrangebylex +hset +hget +unlink +eval`, `+hdel` to measure deletes, and `+wait` or `+asking` if used",
    readBack: "From the current primary, or from each master of a cluster",
    notes: ["`rediss://` and `valkeys://` use TLS."],
  },
});
