// Chooses the spec that a gateway runs: the ClusterSet's own if it is acceptable, or else the last one that was. Pure.
import { type ConditionState, trueCondition } from "../../kubernetes-object.ts";
import { checkLocalAddresses, type LocalAddress } from "./check-local-addresses.ts";
import { type ClusterSetObject, type ClusterSetSpec, parseClusterSetSpec } from "../cluster-set.ts";

export interface AcceptedSpec {
  /** Null if no spec has ever been accepted. */
  readonly spec: ClusterSetSpec | null;
  readonly accepted: ConditionState;
}

export function acceptSpec(
  resource: ClusterSetObject,
  gatewayAddress: string,
  addresses: readonly LocalAddress[],
): AcceptedSpec {
  const refuse = (refusal: ConditionState): AcceptedSpec => {
    const previous = parseClusterSetSpec(resource.status?.active);
    return "refusal" in previous
      ? { spec: null, accepted: refusal }
      : {
          spec: previous.spec,
          accepted: { ...refusal, message: `${refusal.message}. The spec in status.active stays in effect` },
        };
  };
  const checked = parseClusterSetSpec(resource.spec);
  if ("refusal" in checked) return refuse(checked.refusal);
  const { spec } = checked;
  const refusal = checkLocalAddresses(spec, gatewayAddress, addresses);
  return refusal === null
    ? { spec, accepted: trueCondition("Accepted", `this is cluster ${spec.localCluster}`) }
    : refuse(refusal);
}
