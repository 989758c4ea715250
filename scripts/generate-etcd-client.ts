// Regenerates src/platform/protocols/etcd/generated/ from etcd's .proto files, downloaded through the Go module proxy.
//
//   npm run generate
//
// Only the services that Outlast calls are generated. Annotations for gogoproto, grpc-gateway and OpenAPI do not affect
// the wire format and are removed, so their files are not needed.
import { generateMessages } from "./generate-messages.ts";

const MODULE = "go.etcd.io/etcd/api/v3@v3.6.16";
const FILES = ["mvccpb/kv.proto", "authpb/auth.proto", "etcdserverpb/rpc.proto"];
const SERVICES = [
  "KV",
  "Cluster",
  "Maintenance",
  "Watch",
  "Lease",
  "Auth.Authenticate",
  "Auth.AuthStatus",
].map((name) => `etcdserverpb.${name}`);

/** Removes imports of annotations, options at file and message level, method bodies and field options. */
function withoutAnnotations(source: string): string {
  const stripped = source
    .replaceAll(/^import "(?:gogoproto|google\/api|protoc-gen-openapiv2|etcd\/api\/versionpb)\/.*\n/gm, "")
    .replaceAll('import "etcd/api/', 'import "')
    .replaceAll(/(rpc [^{;]*returns [^{;]*)\{[\s\S]*?\n {2}\}/g, "$1{}")
    .replaceAll(/ \[\s*\([^\]]*\]/g, "");
  const lines: string[] = [];
  let depth = 0;
  for (const line of stripped.split("\n")) {
    const opens = depth > 0 || /^\s*option \(/.test(line);
    if (!opens) lines.push(line);
    else depth += (line.match(/\{/g)?.length ?? 0) - (line.match(/\}/g)?.length ?? 0);
  }
  return lines.join("\n");
}

await generateMessages({
  module: MODULE,
  authors: "The etcd Authors",
  files: FILES,
  types: SERVICES,
  rewrite: withoutAnnotations,
  target: "src/platform/protocols/etcd/generated",
});
