/** Objects outside Herald's namespace, which the plugin reads with the user's permissions. */
import type {
  CustomResource,
  KubeObject,
  ValidatingWebhookConfiguration,
} from "../../kube/objects.ts";

/** What the plugin has found in the rest of the cluster that can disturb Herald. */
export interface Environment {
  /** Herald's custom resources, such as pools, that are in other namespaces and have no effect. */
  readonly misplaced: readonly { readonly kind: string; readonly object: KubeObject }[];
  /** The configuration file of kube-proxy, if it's in the ConfigMap of kubeadm. */
  readonly kubeProxy: string | undefined;
  /** The running pod of MetalLB's controller. */
  readonly metalLb: { readonly name: string; readonly namespace?: string } | undefined;
  /** The DaemonSets in kube-system. */
  readonly systemDaemonSets: readonly KubeObject[];
  readonly webhookConfigurations: readonly ValidatingWebhookConfiguration[];
  /** A controller is Ready, but none renews the Lease. */
  readonly isLeaseAbandoned?: boolean;
  readonly lacksSpeakerStatusCrd: boolean;
  /** The speakers have neither pods nor a DaemonSet. Undefined if the user may not find out. */
  readonly lacksSpeakers?: boolean | undefined;
  /**
   * The ValidatingAdmissionPolicies and their bindings. Undefined if no controller is set to mark
   * the pods of failed nodes as not ready, or if the user may not read these objects.
   */
  readonly admission?:
    | { readonly policies: readonly KubeObject[]; readonly bindings: readonly CustomResource[] }
    | undefined;
  readonly serviceCidrs: readonly CustomResource[];
}
