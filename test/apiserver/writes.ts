/**
 * Number of writes (create, replace, patch, and delete) in the metrics of an API server, by "VERB
 * resource/subresource".
 */
export function writesIn(metrics: string): Map<string, number> {
  const counts = new Map<string, number>();
  for (const line of metrics.split("\n")) {
    if (!line.startsWith("apiserver_request_total{")) continue;
    const label = (name: string): string =>
      new RegExp(`[{,]${name}="([^"]*)"`).exec(line)?.[1] ?? "";
    if (!/^(POST|PUT|PATCH|APPLY|DELETE)$/.test(label("verb"))) continue;
    const subresource = label("subresource") === "" ? "" : `/${label("subresource")}`;
    const what = `${label("verb")} ${label("resource")}${subresource}`;
    counts.set(what, (counts.get(what) ?? 0) + Number(line.slice(line.lastIndexOf(" ") + 1)));
  }
  return counts;
}
