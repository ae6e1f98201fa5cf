/** A VIP on the map. */
import type { JSX } from "preact";
import { useContext } from "preact/hooks";
import { shortName } from "../../model/incidents.ts";
import { PROTOCOL_NAMES, type Vip } from "../../model/placement.ts";
import { toneOfService } from "../../model/summary.ts";
import { Icon } from "../icons.tsx";
import { SelectContext } from "../selection.ts";

interface ChipProps {
  /** A Service that waits for its address has a chip too. */
  readonly vip: Omit<Vip, "address"> & { readonly address: string | undefined };
  readonly isSelected: boolean;
  /** Draws only a dot. The Tab key skips dots: their Services are in the details of the node. */
  readonly isDot?: boolean;
}

export function Chip({ vip, isSelected, isDot = false }: ChipProps): JSX.Element {
  const select = useContext(SelectContext);
  const { address, service, protocol } = vip;
  const { name, severity, health } = service;
  const tone = toneOfService(service);
  const test = health === "notTested" ? ", not tested" : "";
  return (
    <button
      type="button"
      class={`${isDot ? "dot" : "chip"} ${severity ?? protocol}`}
      data-health={health}
      data-vip={address ?? ""}
      data-service={name}
      data-protocol={protocol}
      title={
        address === undefined ? name : `${name}, ${address}, ${PROTOCOL_NAMES[protocol]}${test}`
      }
      aria-pressed={isSelected}
      tabIndex={isDot ? -1 : 0}
      onClick={() => select({ kind: "Service", name })}
    >
      {!isDot && (
        <>
          <b>
            {tone !== "good" && <Icon name={tone} />}
            {shortName(name)}
          </b>
          <code>
            <bdi>{address ?? "no IP"}</bdi>
          </code>
        </>
      )}
    </button>
  );
}
