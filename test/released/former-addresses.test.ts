/** Reads the former and gained addresses that the conditions of Services record. */

import { expect, test } from "vitest";
import { sharingConfig } from "../../lib/allocator/allocator-fake.ts";
import { digestOf } from "../../lib/allocator/former-addresses.ts";
import {
  originOf,
  recordedFormerOf,
  recordedRestrictionsOf,
} from "../../lib/assignment/assignment-condition.ts";
import { rememberedIn } from "../../lib/assignment/remembered-status.ts";
import { gainedAddressOf } from "../../lib/config/service-conditions.ts";
import type { Service } from "../../lib/kube/objects.ts";
import { parseIpAddress } from "../../lib/net/ip-address.ts";
import { findSample, readSamples } from "./samples.ts";

const {
  serviceOnReplacement,
  serviceWithoutAddress,
  serviceWithGainedAddress,
  serviceWithRefusedRequest,
} = readSamples<
  Record<
    `service${"OnReplacement" | "WithoutAddress" | "WithGainedAddress" | "WithRefusedRequest"}`,
    Service
  >
>("0.1.0+claims/objects.yaml");

test("reads the former addresses of a Service that has a replacement", () => {
  expect(originOf(serviceOnReplacement)).toBe("assigned");
  expect(recordedFormerOf(serviceOnReplacement)).toEqual({
    addresses: ["192.0.2.10", "2001:db8::10"].map(parseIpAddress),
    pool: "main",
    until: Date.UTC(2026, 0, 1, 1),
  });
});

test("recognizes the request for which a Service had its former address", () => {
  const addresses = [parseIpAddress("192.0.2.10")];
  const request = digestOf({ addresses, pool: "main", sharing: sharingConfig("key", "", []) });
  expect(recordedFormerOf(serviceWithoutAddress)).toEqual({ addresses, pool: "main", request });
});

test("reads a gained address beside a former one", () => {
  expect(gainedAddressOf(serviceWithGainedAddress)).toBe("2001:db8::1");
  expect(originOf(serviceWithGainedAddress)).toBe("assigned");
  expect(recordedFormerOf(serviceWithGainedAddress)).toMatchObject({ pool: "main" });
});

test("reads a former address before the one that a Service keeps", () => {
  expect(originOf(serviceWithRefusedRequest)).toBe("kept");
  expect(recordedFormerOf(serviceWithRefusedRequest)).toEqual({
    addresses: [parseIpAddress("192.0.2.10")],
    pool: "main",
    until: Date.UTC(2026, 0, 1, 1),
  });
});

test("reads lost replacements, and the restrictions despite which a Service had addresses", () => {
  const service = findSample<Service>("objects.yaml", "serviceWithLostReplacement", "status");
  expect(originOf(service)).toBe("kept");
  expect(recordedFormerOf(service)).toEqual({
    addresses: [parseIpAddress("192.0.2.10")],
    pool: "main",
    until: Date.UTC(2026, 0, 1, 1),
    replacements: [
      {
        addresses: [parseIpAddress("198.51.100.1")],
        pool: "second",
        despite: ["namespaceSelectors"],
      },
    ],
  });
  expect(recordedRestrictionsOf(service, [parseIpAddress("203.0.113.1")])).toEqual(["autoAssign"]);
});

test("reads what a pool remembers of a deleted Service", () => {
  const status = findSample<object>("statuses.yaml", "ipaddresspool", "rememberedAddresses");
  expect(rememberedIn([{ metadata: { name: "main" }, status }], Date.UTC(2026, 0, 1))).toEqual([
    {
      service: "default/web",
      addresses: ["192.0.2.10", "2001:db8::10"].map(parseIpAddress),
      request: "648b152a",
      until: Date.UTC(2026, 0, 1, 1),
    },
  ]);
});
