// Implements the CSI identity and node services, and the kubelet's plugin registration.
import { rm } from "node:fs/promises";
import { Registration } from "../../../platform/protocols/csi/generated/registration/api_pb.ts";
import {
  Identity,
  Node,
  type NodePublishVolumeRequest,
  NodeServiceCapability_RPC_Type as NodeCapability,
} from "../../../platform/protocols/csi/generated/specification/csi_pb.ts";
import { GrpcRefusal, type GrpcService, grpcService } from "../../../platform/protocols/csi/grpc-server.ts";
import { CSI_DRIVER, parseVolumeHandle, siteDirectoryName } from "./names.ts";
import type { SiteController } from "./site-controller.ts";

/** By the name of the site's directory. */
export type SiteControllers = ReadonlyMap<string, SiteController>;

export const identityService = (vendorVersion: string): GrpcService =>
  grpcService(Identity, {
    getPluginInfo: async () => ({ name: CSI_DRIVER, vendorVersion }),
    getPluginCapabilities: async () => ({}),
    probe: async () => ({ ready: true }),
  });

/** `onResult` gets the kubelet's error, or null once the driver is registered. */
export const registrationService = (
  endpoint: string,
  onResult: (error: string | null) => void,
): GrpcService =>
  grpcService(Registration, {
    getInfo: async () => ({ type: "CSIPlugin", name: CSI_DRIVER, endpoint, supportedVersions: ["1.0.0"] }),
    async notifyRegistrationStatus({ pluginRegistered, error }) {
      onResult(pluginRegistered ? null : error);
      return {};
    },
  });

function requireVolumeAndTarget({
  volumeId,
  targetPath,
}: Pick<NodePublishVolumeRequest, "volumeId" | "targetPath">): void {
  if (volumeId === "" || targetPath === "")
    throw new GrpcRefusal("INVALID_ARGUMENT", "volume_id and target_path are required");
}

/** The kubelet itself mounts a read-only claim that way in each container. */
async function publish(sites: SiteControllers, request: NodePublishVolumeRequest): Promise<void> {
  requireVolumeAndTarget(request);
  const { volumeId, targetPath: target, volumeCapability, volumeContext } = request;
  if (volumeCapability?.accessType.case !== "mount")
    throw new GrpcRefusal("INVALID_ARGUMENT", "volume_capability must ask for a file system");
  const volume = parseVolumeHandle(volumeId);
  if (volume === null) throw new GrpcRefusal("NOT_FOUND", `${volumeId} is not a replicated claim`);
  const { namespace, plan, claim } = volume;
  if (volumeContext["csi.storage.k8s.io/pod.namespace"] !== namespace)
    throw new GrpcRefusal("PERMISSION_DENIED", "only pods in the plan's own namespace may use its claims");
  // After a final error, the kubelet deletes its record of the volume, and can then never unpublish an earlier link.
  const refusal = (message: string) => new GrpcRefusal("UNAVAILABLE", message);
  const site = sites.get(siteDirectoryName(volume));
  if (site === undefined) throw refusal(`the site of plan ${plan} does not run on this node`);
  const uid = volumeContext["csi.storage.k8s.io/pod.uid"] ?? "";
  const pod = site.findPod(uid);
  if (pod === undefined) throw refusal("the driver has not seen this pod yet");
  if (pod.unfenceableBy !== null) throw refusal(`the pod cannot be fenced: remove its ${pod.unfenceableBy}`);
  if (
    [...sites.values()].some(
      (other) => other !== site && other.publications().some((each) => each.uid === uid),
    )
  )
    throw refusal("a pod can use the claims of only one plan, because plans fail over separately");
  const group = volumeCapability.accessType.value.volumeMountGroup;
  await site
    .publish({ uid, claim, target, groupId: group === "" ? null : Number(group) })
    .catch((cause: Error) => {
      throw refusal(cause.message);
    });
}

export function nodeService(nodeId: string, sites: SiteControllers): GrpcService {
  /** The kubelet publishes a pod's volumes concurrently, but the check for a second plan needs them in order. */
  const lastByPod = new Map<string, Promise<unknown>>();
  return grpcService(Node, {
    nodeGetInfo: async () => ({ nodeId }),
    nodeGetCapabilities: async () => ({
      capabilities: [{ type: { case: "rpc" as const, value: { type: NodeCapability.VOLUME_MOUNT_GROUP } } }],
    }),
    async nodePublishVolume(request) {
      const uid = request.volumeContext["csi.storage.k8s.io/pod.uid"] ?? "";
      const publishing = Promise.allSettled([lastByPod.get(uid)]).then(() => publish(sites, request));
      lastByPod.set(uid, publishing);
      await publishing.finally(() => lastByPod.get(uid) === publishing && lastByPod.delete(uid));
      return {};
    },
    async nodeUnpublishVolume(request) {
      requireVolumeAndTarget(request);
      const volume = parseVolumeHandle(request.volumeId);
      if (volume !== null) await sites.get(siteDirectoryName(volume))?.forget(request.targetPath);
      await rm(request.targetPath, { force: true }); // the link, and never what it leads to
      return {};
    },
  });
}
