/** Tells MetalLB's pods from Herald's. During a migration, both are in the same namespace. */
import { componentOf } from "./herald-pod.ts";
import type { Pod } from "./objects.ts";

/** Matches MetalLB's images, such as quay.io/metallb/speaker or bitnami/metallb-speaker. */
const METALLB_IMAGE = /metallb.(controller|speaker)/;

/**
 * Label selectors that find MetalLB's pods: from its chart, and from its manifests. They can match
 * other pods too, so check each with `isMetalLb`.
 */
export function metalLbSelectors(component: "controller" | "speaker"): string[] {
  return [
    `app.kubernetes.io/name!=herald,app.kubernetes.io/component=${component}`,
    `app=metallb,component=${component}`,
  ];
}

/**
 * Whether the pod is a controller or a speaker of MetalLB, from its chart or its manifests. The
 * chart's value `nameOverride` can change the label, and a mirror can rename the image, so either
 * one is enough.
 */
export function isMetalLb(pod: Pod): boolean {
  const { app, "app.kubernetes.io/name": name } = pod.metadata.labels ?? {};
  const hasLabel = [app, name].includes("metallb");
  const hasImage = (pod.spec?.containers ?? []).some(({ image = "" }) => METALLB_IMAGE.test(image));
  return (hasLabel || hasImage) && componentOf(pod) === undefined;
}

/** Whether the pod is a speaker of MetalLB. */
export function isMetalLbSpeaker(pod: Pod): boolean {
  return isComponent(pod, "speaker");
}

/** Whether the pod is a controller of MetalLB. */
export function isMetalLbController(pod: Pod): boolean {
  return isComponent(pod, "controller");
}

/** Whether the pod is being deleted, or has ended. */
export function isTerminated({ metadata, status }: Pod): boolean {
  return (
    metadata.deletionTimestamp !== undefined ||
    status?.phase === "Succeeded" ||
    status?.phase === "Failed"
  );
}

function isComponent(pod: Pod, wanted: string): boolean {
  const { component, "app.kubernetes.io/component": inChart } = pod.metadata.labels ?? {};
  return isMetalLb(pod) && [component, inChart].includes(wanted);
}
