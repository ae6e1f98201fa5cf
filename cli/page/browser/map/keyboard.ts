/** Keyboard navigation on the map. */

/**
 * Handles a key press in the list of nodes: the arrow keys move the focus from node to node, so
 * that a hundred nodes don't take a hundred presses of the Tab key.
 */
export function moveFocus(event: KeyboardEvent): void {
  const list = event.currentTarget as HTMLElement;
  const nodes = [...list.querySelectorAll<HTMLElement>(".node-name")];
  const index = nodes.indexOf(event.target as HTMLElement);
  const columns = getComputedStyle(list).gridTemplateColumns.split(" ").length;
  const steps: Readonly<Record<string, number>> = {
    ArrowLeft: -1,
    ArrowRight: 1,
    ArrowUp: -columns,
    ArrowDown: columns,
  };
  const step = steps[event.key];
  if (index < 0 || step === undefined) return;
  event.preventDefault();
  nodes[index + step]?.focus();
}
