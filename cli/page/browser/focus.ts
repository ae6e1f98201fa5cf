/** Keeps the keyboard's focus in place while the page changes. */

/**
 * Remembers where an element is. The returned function gives it the focus. If it's gone by then,
 * the focus goes to the same VIP on another node, or else to the closest element that remains.
 */
export function bookmark(element: HTMLElement): () => void {
  const { service, vip } = element.dataset;
  const ancestors: HTMLElement[] = [];
  for (let each = element.parentElement; each !== null; each = each.parentElement) {
    ancestors.push(each);
  }
  return () => {
    const chips = [...document.querySelectorAll<HTMLElement>("[data-service]")].filter(
      ({ dataset }) => dataset["service"] === service,
    );
    const sameVip = chips.filter(({ dataset }) => dataset["vip"] === vip);
    const target = [element, ...sameVip, ...chips, ...ancestors].find((each) => each.isConnected);
    if (target !== undefined && target.tabIndex < 0) target.tabIndex = -1;
    target?.focus({ preventScroll: true });
  };
}

/**
 * Remembers the items beside a button that changes their number. The returned function gives the
 * first new one the focus, or else keeps the button in view.
 */
export function followNewItems(button: HTMLElement): () => void {
  const list = (): HTMLElement[] => [
    ...(button.parentElement?.querySelectorAll<HTMLElement>("button, summary") ?? []),
  ];
  const known = new Set(list());
  return () => {
    const target = list().find((each) => !known.has(each)) ?? button;
    target.focus({ preventScroll: true });
    target.scrollIntoView({ block: "nearest" });
  };
}

/** From now on, restores the focus whenever a change of the page drops it. */
export function keepFocus(): void {
  let restore: (() => void) | undefined;
  const isDropped = (): boolean => document.activeElement === document.body;
  addEventListener("focusin", ({ target }) => {
    restore = target instanceof HTMLElement ? bookmark(target) : undefined;
  });
  // The observer runs before this timer. If the focus is still gone, the user has moved it away.
  addEventListener("focusout", () =>
    setTimeout(() => {
      if (isDropped()) restore = undefined;
    }),
  );
  new MutationObserver(() => {
    if (isDropped()) restore?.();
  }).observe(document.body, { childList: true, subtree: true });
}
