// Builds the ValidatingAdmissionPolicies that limit the pods which the operator can create. Pure.
//
// RBAC cannot do this. The site namespace admits privileged pods, so the right to create a StatefulSet there would
// otherwise be worth root on every node.
import { CONTAINER_CAPABILITIES, preparePodContainer, TUN_DIRECTORY } from "../container/pod-parts.ts";
import { CSI_DRIVER } from "../csi/names.ts";
import { FIELD_MANAGER } from "../kubernetes-object.ts";
import { ADMISSION_API } from "./confirmation-policy.ts";
import { OPERATOR_OBJECT_LABELS } from "./operator-roles.ts";

export interface AdmissionPolicyOptions {
  readonly image: string;
  readonly siteNamespace: string;
  readonly operatorNamespace: string;
}

const celList = (items: readonly string[]): string => `[${items.map((item) => `'${item}'`).join(", ")}]`;

const VOLUME_KINDS = ["persistentVolumeClaim", "emptyDir", "secret", "downwardAPI", "configMap"];
/** Each of these could make the privileged container run other code. */
const CODE_FIELDS = [
  "command",
  "env",
  "envFrom",
  "workingDir",
  "lifecycle",
  "restartPolicy",
  "volumeDevices",
  "stdin",
];
const PREPARE = preparePodContainer("", { fence: true, forwarding: 4, tun: true });

const isPrepareContainer = ({ image, siteNamespace }: AdmissionPolicyOptions): string =>
  [
    `request.namespace == '${siteNamespace}'`,
    `c.name == '${PREPARE.name}'`,
    `c.image == '${image}'`,
    ...CODE_FIELDS.map((field) => `!has(c.${field})`),
    `c.terminationMessagePath == '/dev/termination-log'`,
    `c.?args[?0].orValue('') == '${PREPARE.args[0]}'`,
    `c.args.all(a, a in ${celList([...PREPARE.args, "6"])})`,
    `c.?volumeMounts.orValue([]).all(m, m.mountPath == '${TUN_DIRECTORY}' && !has(m.mountPropagation))`,
  ].join(" && ");

const IS_CONFINED = [
  "!c.?securityContext.?privileged.orValue(false)",
  "!c.?securityContext.?allowPrivilegeEscalation.orValue(true)",
  "'ALL' in c.?securityContext.?capabilities.?drop.orValue([])",
  `c.?securityContext.?capabilities.?add.orValue([]).all(a, a in ${celList(CONTAINER_CAPABILITIES)})`,
  "c.?securityContext.?seccompProfile.?type.orValue(variables.pod.?securityContext.?seccompProfile.?type.orValue('')) == 'RuntimeDefault'",
  "c.?ports.orValue([]).all(p, !has(p.hostPort))",
].join(" && ");

function policy(
  name: string,
  { siteNamespace, operatorNamespace }: AdmissionPolicyOptions,
  resourceRule: object,
  {
    variables,
    validations,
  }: { readonly variables?: readonly object[]; readonly validations: readonly object[] },
): readonly object[] {
  const metadata = { name: `${FIELD_MANAGER}-${name}`, labels: OPERATOR_OBJECT_LABELS };
  const matchConditions = [
    {
      name: "operator",
      expression: `request.userInfo.username == 'system:serviceaccount:${operatorNamespace}:${FIELD_MANAGER}'`,
    },
    // Only the host network comes with the right to list nodes. Its pods are privileged, and in the plans' namespaces.
    {
      name: "not-host-network",
      expression: `request.namespace == '${siteNamespace}' || !authorizer.group('').resource('nodes').check('list').allowed()`,
    },
    {
      name: "not-csi-driver",
      expression: `request.namespace != '${siteNamespace}' || !authorizer.group('storage.k8s.io').resource('csidrivers').name('${CSI_DRIVER}').check('use').allowed()`,
    },
  ];
  return [
    {
      apiVersion: ADMISSION_API,
      kind: "ValidatingAdmissionPolicy",
      metadata,
      spec: {
        failurePolicy: "Fail",
        matchConstraints: { resourceRules: [{ apiVersions: ["v1"], ...resourceRule }] },
        matchConditions,
        ...(variables === undefined ? {} : { variables }),
        validations: validations.map((each) => ({ ...each, reason: "Forbidden" })),
      },
    },
    {
      apiVersion: ADMISSION_API,
      kind: "ValidatingAdmissionPolicyBinding",
      metadata,
      spec: { policyName: metadata.name, validationActions: ["Deny"] },
    },
  ];
}

export const admissionPolicies = (options: AdmissionPolicyOptions): readonly object[] => [
  ...policy(
    "pods",
    options,
    { apiGroups: ["apps", "batch"], resources: ["statefulsets", "jobs"], operations: ["CREATE", "UPDATE"] },
    {
      variables: [{ name: "pod", expression: "object.spec.template.spec" }],
      validations: [
        {
          expression: ["hostNetwork", "hostPID", "hostIPC", "shareProcessNamespace"]
            .map((field) => `!variables.pod.?${field}.orValue(false)`)
            .join(" && "),
          message:
            "the operator's pods may not share a namespace with the node, or processes between containers",
        },
        {
          expression: `variables.pod.?volumes.orValue([]).all(v, ${VOLUME_KINDS.map((kind) => `has(v.${kind})`).join(" || ")})`,
          message: `the operator's pods may have only these volumes: ${VOLUME_KINDS.join(", ")}; a plan with claims needs the Helm value csiDriver`,
        },
        {
          expression: `variables.pod.containers.all(c, ${IS_CONFINED})`,
          message:
            "the operator's containers must be unprivileged, with a seccomp profile and few capabilities",
        },
        {
          expression: `variables.pod.?initContainers.orValue([]).all(c, (${IS_CONFINED}) || (${isPrepareContainer(options)}))`,
          message: `the only privileged container that the operator may create runs ${PREPARE.args[0]} from the image ${options.image}, in the site namespace`,
        },
      ],
    },
  ),
  ...policy(
    "exec",
    options,
    { apiGroups: [""], resources: ["pods/exec"], operations: ["CONNECT"] },
    {
      validations: [
        {
          expression: `!has(object.container) || object.container != '${PREPARE.name}'`,
          message: "the operator may not run commands in the privileged init container",
        },
      ],
    },
  ),
];
