import { expect, test } from "vitest";
import { proxyOf } from "./proxy.ts";

const PROXY = "http://proxy.test:3128/";

function choose(server: string, environment: Record<string, string>, own = ""): string | undefined {
  return proxyOf({ name: "c", "proxy-url": own }, new URL(server), environment);
}

test.each([
  ["api.example.com", "", true],
  ["localhost:6443", "", false],
  ["127.8.0.1", "", false],
  ["[::1]", "", false],
  ["[::ffff:127.0.0.1]", "", false],
  ["api.localhost", "", true],
  ["api.example.com", "other, *", false],
  ["192.0.2.1", "*", false],
  ["api.example.com", "EXAMPLE.com", false],
  ["example.com", "example.com", false],
  ["myexample.com", "example.com", true],
  ["example.com", ".example.com,*.example.com", true],
  ["api.example.com", "*.example.com", false],
  ["api.example.com", ".example.com:443", false],
  ["api.example.com:6443", "example.com:443", true],
  ["api.example.com", "other example.com", true],
  ["api.example.com.", ",.,:443", true],
  ["api.bücher.example", "bücher.example", false],
  ["192.0.2.1:6443", "192.0.2.1", false],
  ["192.0.2.1:6443", "192.0.2.1:443", true],
  ["192.0.2.1", "198.51.100.0/24, 192.0.2.77/24", false],
  ["192.0.2.1", "192.0.2.0/33,192.0.2.0/,::/0,192.0.2.128/25,.2.1", true],
  ["api.example.com", "0.0.0.0/0", true],
  ["[2001:db8::a]", "2001:DB8::/32", false],
  ["[2001:db8::a]", "2001:db8:0::A", false],
  ["[2001:db8::a]:6443", "[2001:db8::a]:6443", false],
  ["[2001:db8::a]:6443", "[2001:db8::a]:443", true],
])("%s with NO_PROXY=%s uses the proxy: %s", (server, NO_PROXY, isUsed) => {
  const chosen = choose(`https://${server}`, { HTTPS_PROXY: PROXY, NO_PROXY });
  expect(chosen).toBe(isUsed ? PROXY : undefined);
});

test.each([
  ["https", { https_proxy: "proxy.test:3128", HTTPS_PROXY: "" }, PROXY],
  ["https", { HTTPS_PROXY: PROXY, https_proxy: "other" }, PROXY],
  ["https", { HTTPS_PROXY: PROXY, no_proxy: "api" }, undefined],
  ["https", { HTTPS_PROXY: "socks5://proxy.test:1080" }, "socks5h://proxy.test:1080"],
  ["https", { HTTP_PROXY: PROXY, ALL_PROXY: PROXY }, undefined],
  ["http", { HTTP_PROXY: PROXY, HTTPS_PROXY: "other" }, PROXY],
])("%s with %j uses %s", (scheme, environment, expected) => {
  expect(choose(`${scheme}://api`, environment)).toBe(expected);
});

test("proxy-url comes first, also for loopback", () => {
  expect(choose("https://127.0.0.1", { HTTPS_PROXY: "other", NO_PROXY: "*" }, PROXY)).toBe(PROXY);
});

test("an invalid variable is named without its value", () => {
  expect(() => choose("https://api", { HTTPS_PROXY: "ftp://me:secret@proxy" })).toThrow(
    /^Set the variable HTTPS_PROXY to a URL like http:\/\/HOST:PORT\.$/,
  );
});
