/** The prerequisites of a switch from MetalLB that the API shows. */
import { type CustomResource, namespacedNameOf } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import { fieldsOf, textOf } from "../../../lib/status/parse-statuses.ts";
import type { Effect } from "../change/effect.ts";
import { isBefore, parseVersion, SINCE } from "./metallb-release.ts";
import { installationSubject, speakersOf, type SwitchInput } from "./procedure.ts";

const ARCHITECTURES = new Set(["amd64", "arm64"]);
const OLDEST_KUBERNETES = "1.30.0";

/** An error for each prerequisite that the cluster doesn't meet. */
export function missingPrerequisites(input: SwitchInput): Effect[] {
  const checks = [metalLbVersion, kubernetesVersion, operator, architectures, addressPools];
  return [...checks, bgpExtras, frrConfigurations]
    .flatMap((check) => check(input))
    .map((each) => ({ severity: "error", ...each }));
}

type Missing = Omit<Effect, "severity">;

function metalLbVersion({ snapshot, metalLb }: SwitchInput): Missing[] {
  const [source, oldest] =
    metalLb.release === undefined
      ? ["manifests", SINCE.supported]
      : ["chart", SINCE.supportedChart];
  if (!isBefore(metalLb, oldest)) return [];
  return [
    {
      subject: installationSubject(snapshot),
      reason: "MetalLBTooOld",
      message: `Herald can't replace the ${source} of MetalLB ${metalLb.version}.`,
      nextStep: `Repair the other errors, and then upgrade MetalLB to ${oldest} or later.`,
    },
  ];
}

/** No kubelet is newer than the API server, and that of a control plane node is as new. */
function kubernetesVersion({ snapshot }: SwitchInput): Missing[] {
  const versions = snapshot.nodes.flatMap(
    (node) => parseVersion(nodeInfoOf(node, "kubeletVersion")) ?? [],
  );
  const isTooOld = versions.every((version) => isBefore({ version }, OLDEST_KUBERNETES));
  if (versions.length === 0 || !isTooOld) return [];
  return [
    {
      subject: installationSubject(snapshot),
      reason: "KubernetesTooOld",
      message: `Herald needs Kubernetes ${OLDEST_KUBERNETES} or later, and all nodes are older.`,
      nextStep: "Upgrade Kubernetes first.",
      command: shell`kubectl get nodes`,
    },
  ];
}

function operator(input: SwitchInput): Missing[] {
  const owners = speakersOf(input)?.metadata.ownerReferences ?? [];
  return owners
    .filter(({ kind }) => kind === "MetalLB")
    .map(({ kind, name }) => ({
      subject: { kind, namespace: input.snapshot.namespace, name },
      reason: "MetalLBOperator",
      message: "MetalLB's operator would restore MetalLB, and no guide covers a switch from it.",
      nextStep: "Stay with MetalLB, or first install it with its chart or its manifests.",
    }));
}

function architectures({ snapshot, metalLb }: SwitchInput): Missing[] {
  const withSpeaker = new Set(metalLb.nodes);
  return snapshot.nodes.flatMap((node) => {
    const { name } = node.metadata;
    const architecture = nodeInfoOf(node, "architecture");
    if (!withSpeaker.has(name) || architecture === "" || ARCHITECTURES.has(architecture)) return [];
    return {
      subject: { kind: "Node", name },
      reason: "UnsupportedArchitecture",
      message: `Herald runs only on amd64 and arm64, and this node has ${architecture}.`,
      nextStep:
        "Keep MetalLB off this node with the Helm values speaker.nodeSelector and " +
        "controller.nodeSelector, which Herald takes over.",
    };
  });
}

function addressPools({ metalLb, surroundings }: SwitchInput): Missing[] {
  if (!isBefore(metalLb, SINCE.noAddressPools)) return [];
  return surroundings.addressPools.map(({ metadata }) => {
    const { namespace, name } = namespacedNameOf(metadata);
    return {
      subject: { kind: "AddressPool", namespace, name },
      reason: "NotRead",
      message: "Herald doesn't read AddressPool resources.",
      nextStep:
        "Replace it with an IPAddressPool that has the same name and addresses, " +
        "and with an L2Advertisement or a BGPAdvertisement.",
      command: shell`kubectl get addresspools.metallb.io ${name} --namespace ${namespace}
        --output yaml`,
    };
  });
}

function bgpExtras({ surroundings }: SwitchInput): Missing[] {
  return surroundings.bgpExtras
    .filter(({ data = {} }) => Object.values(data).some((text) => text.trim() !== ""))
    .map(({ metadata }) => unreadByHerald("ConfigMap", "configmap", { metadata }));
}

function frrConfigurations({ surroundings }: SwitchInput): Missing[] {
  return surroundings.frrConfigurations
    .filter(isOwnFrrConfiguration)
    .map((each) => unreadByHerald("FRRConfiguration", "frrconfigurations.frrk8s.metallb.io", each));
}

/** Each of MetalLB's speakers writes one that selects its node, named metallb-NODE. */
function isOwnFrrConfiguration({ metadata, spec }: CustomResource): boolean {
  const { bgp, raw, nodeSelector } = fieldsOf(spec);
  const node = fieldsOf(fieldsOf(nodeSelector)["matchLabels"])["kubernetes.io/hostname"];
  const routers = [fieldsOf(bgp)["routers"] ?? []].flat();
  const hasEffect = routers.length > 0 || textOf(fieldsOf(raw)["rawConfig"]) !== "";
  return hasEffect && metadata.name !== `metallb-${textOf(node)}`;
}

function unreadByHerald(kind: string, resource: string, { metadata }: CustomResource): Missing {
  const { namespace, name } = namespacedNameOf(metadata);
  return {
    subject: { kind, namespace, name },
    reason: "NotRead",
    message: "It extends MetalLB's BGP configuration, and Herald doesn't read it.",
    nextStep: "If you need it, stay with MetalLB. Otherwise, delete it.",
    command: shell`kubectl get ${resource} ${name} --namespace ${namespace} --output yaml`,
  };
}

function nodeInfoOf({ status }: CustomResource, field: string): string {
  return textOf(fieldsOf(fieldsOf(status)["nodeInfo"])[field]);
}
