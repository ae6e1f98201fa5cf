/**
 * Tells Herald's pods from all others. Other applications can share Herald's namespace, and many
 * of them, such as ingress-nginx and MetalLB, use the same component labels.
 */

/** The standard label with the name of a pod's application. It's "herald" by default. */
export const NAME_LABEL = "app.kubernetes.io/name";
/** The standard label that tells a controller's pod from a speaker's. */
export const COMPONENT_LABEL = "app.kubernetes.io/component";

/** One of Herald's two programs in the cluster. */
export type Component = "controller" | "speaker";

/** The fields of a Pod that say what it is. */
interface PodIdentity {
  readonly metadata: { readonly labels?: Readonly<Record<string, string>> };
  readonly spec?: { readonly containers?: readonly { readonly args?: readonly string[] }[] };
}

/**
 * Which of Herald's programs the pod runs. Undefined for every other pod. The chart's value
 * `nameOverride` changes the name label, so the program's path counts too.
 */
export function componentOf({ metadata, spec }: PodIdentity): Component | undefined {
  const { [NAME_LABEL]: name, [COMPONENT_LABEL]: component } = metadata.labels ?? {};
  if (component !== "controller" && component !== "speaker") return undefined;

  const program = `/opt/herald/${component}.mjs`;
  const runsProgram = (spec?.containers ?? []).some(({ args = [] }) => args.includes(program));
  return name === "herald" || runsProgram ? component : undefined;
}
