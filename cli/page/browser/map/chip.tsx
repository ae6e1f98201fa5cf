/** A VIP on the map. */
import type { JSX } from "preact";
import { useContext } from "preact/hooks";
import { shortName } from "../../model/incidents.ts";
import { PROTOCOL_NAMES, type Vip } from "../../model/placement.ts";
import { toneOfService } from "../../model/summary.ts";
import { Icon } from "../icons.tsx";
import { SelectContext } from "../selection.ts";

interface ChipProps {
  /** The VIP to show. Its address is undefined for a Service that still waits for one. */
  readonly vip: Omit<Vip, "address"> & { readonly address: string | undefined };
  readonly isSelected: boolean;
  /**
   * Whether to draw only a dot, without text. The Tab key skips dots, because the details of the
   * node list the same Services.
   */
  readonly isDot?: boolean;
}

/** A small button with a Service's name and VIP. A click selects the Service. */
export function Chip({ vip, isSelected, isDot = false }: ChipProps): JSX.Element {
  const select = useContext(SelectContext);
  const { address, service, protocol } = vip;
  const { name, hasNamesake, severity, health } = service;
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
      onClick={() => select(isSelected ? undefined : { kind: "Service", name })}
    >
      {!isDot && (
        <>
          <b>
            {tone !== "good" && <Icon name={tone} />}
            {hasNamesake && <span class="namespace">{name.split("/")[0]}/</span>}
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
