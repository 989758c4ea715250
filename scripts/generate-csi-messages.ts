// Regenerates the messages that the CSI driver exchanges with the kubelet.
//
//   npm run generate
import { generateMessages } from "./generate-messages.ts";

const TARGET = "src/platform/protocols/csi/generated";
const NODE_METHODS = ["GetInfo", "GetCapabilities", "PublishVolume", "UnpublishVolume"];

/** The comments repeat the specification, and would be most of the output. */
const withoutComments = (source: string): string => source.replaceAll(/^\s*\/\/.*\n/gm, "");

await generateMessages({
  module: "github.com/container-storage-interface/spec@v1.14.0",
  authors: "The Container Storage Interface Authors",
  files: ["csi.proto"],
  types: ["csi.v1.Identity", ...NODE_METHODS.map((name) => `csi.v1.Node.Node${name}`)],
  rewrite: withoutComments,
  target: `${TARGET}/specification`,
});
await generateMessages({
  module: "k8s.io/kubelet@v0.36.3",
  authors: "The Kubernetes Authors",
  protoRoot: "pkg/apis/pluginregistration/v1",
  files: ["api.proto"],
  types: ["pluginregistration.Registration"],
  rewrite: withoutComments,
  target: `${TARGET}/registration`,
});
