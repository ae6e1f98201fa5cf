/**
 * Advice about the Services whose pods are all on one node, so that no other node can serve
 * them.
 */
import type { JSX } from "preact";
import { countOf } from "../../../lib/wording.ts";
import {
  SINGLE_NODE_ADVICE,
  type SingleNodeService,
} from "../../diagnosis/reports/single-node-services.ts";
import { Icon } from "./icons.tsx";
import { Card, Link, useShowMore } from "./layout.tsx";

/** The card that lists the Services with pods on only one node, and says how to spread them. */
export function AdviceCard({
  services,
}: {
  readonly services: readonly SingleNodeService[];
}): JSX.Element {
  const [shown, more] = useShowMore(services, 3);
  return (
    <Card title="Advice" class="advice">
      <ul class="rows">
        <li>
          <details class="problem">
            <summary>
              <Icon name="pod" />
              <strong>{countOf(services.length, "Service")} with pods on only one node</strong>
            </summary>
            <p>{SINGLE_NODE_ADVICE.message}</p>
            <p>{SINGLE_NODE_ADVICE.nextStep}</p>
          </details>
        </li>
        {shown.map(({ service, node, hasVip }) => (
          <li key={service}>
            {hasVip ? <Link kind="Service" name={service} /> : service}
            <span class="muted"> on {node}</span>
          </li>
        ))}
      </ul>
      {more}
    </Card>
  );
}
