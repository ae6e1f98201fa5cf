/** What a user's files contain, before it's compared with the cluster. */

import type { KubeObject } from "../../../lib/kube/objects.ts";
import type { Manifest } from "../change/manifest.ts";

/** The objects in some files. */
export interface FileObjects {
  readonly manifests: readonly FileManifest[];
  /** The objects of the kinds that a snapshot doesn't have, or that no manifest can change. */
  readonly others: readonly OtherObject[];
}

/** A manifest as the file has it. Any of its texts can be a placeholder. */
export interface FileManifest extends Manifest {
  /** Set if the file names no namespace, so the object has the default one. */
  readonly lacksNamespace?: true;
}

/** An object of another kind. Its name is empty if it has none. */
export interface OtherObject extends KubeObject {
  readonly group: string;
  readonly kind: string;
  /** What it installs, if it can be Herald's release or a part of it. */
  readonly releases: readonly Release[];
}

/** A Helm release, as a GitOps tool declares it, or as the workloads of its chart show it. */
export interface Release {
  /** Undefined for a rendered workload of Herald. */
  readonly name: string | undefined;
  /** Where it's installed. Undefined if the file doesn't say. */
  readonly namespace: string | undefined;
  /** The last part of the chart's name. */
  readonly chart: string;
  /**
   * The values in the file, or their text if it isn't a map. Those of a rendered controller are
   * read from its flags.
   */
  readonly values: Readonly<Record<string, unknown>> | string;
  /** Whether there is no other source of values, so that an absent one has its default. */
  readonly hasAllValues: boolean;
}
