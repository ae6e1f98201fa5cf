/** Reads BFDProfile resources: the timers and modes of a BFD session (RFC 5880). */
import {
  type Field,
  type FieldErrors,
  readBoolean,
  readInteger,
  readSpec,
  type ResourceInput,
} from "../field-errors.ts";

/** A validated BFDProfile: the parameters of a BFD session, with defaults for missing fields. */
export interface BfdProfile {
  readonly name: string;
  readonly receiveIntervalMs: number;
  readonly transmitIntervalMs: number;
  readonly detectMultiplier: number;
  readonly echoMode: boolean;
  readonly passiveMode: boolean;
  /** Lowest TTL to accept from a peer that is several hops away. */
  readonly minimumTtl: number;
}

/**
 * The allowed values of a numeric field, and the default that applies if the field is absent. The
 * limits below are those of MetalLB's CRD, and the defaults of the intervals and the multiplier are
 * FRR's.
 */
interface Bounds {
  readonly min: number;
  readonly max: number;
  readonly absent: number;
}

const INTERVAL = { min: 10, max: 60_000 };
const RECEIVE: Bounds = { ...INTERVAL, absent: 300 };
const TRANSMIT: Bounds = { ...INTERVAL, absent: 300 };
const ECHO: Bounds = { ...INTERVAL, absent: 50 };
const MULTIPLIER: Bounds = { min: 2, max: 255, absent: 3 };
/**
 * The bounds of `minimumTtl`. The default accepts any TTL, as FRR does with `ebgp-multihop`. A high
 * minimum would reject peers such as BIRD, whose packets start with a TTL of 64.
 */
const TTL: Bounds = { min: 1, max: 254, absent: 1 };

/** Reads the spec of a profile. An invalid field adds an error and gets its default. */
export function readBfdProfile(object: ResourceInput, errors: FieldErrors): BfdProfile {
  const field = readSpec(object, errors);
  const number = (name: string, bounds: Bounds): number => readBounded(field(name), bounds);
  // Herald sends no echo packets, but reports an invalid interval as MetalLB does.
  number("echoInterval", ECHO);
  return {
    name: object.name,
    receiveIntervalMs: number("receiveInterval", RECEIVE),
    transmitIntervalMs: number("transmitInterval", TRANSMIT),
    detectMultiplier: number("detectMultiplier", MULTIPLIER),
    echoMode: readBoolean(field("echoMode"), false),
    passiveMode: readBoolean(field("passiveMode"), false),
    minimumTtl: number("minimumTtl", TTL),
  };
}

function readBounded(field: Field, { min, max, absent }: Bounds): number {
  const value = readInteger(field);
  if (value === undefined) return absent;
  if (value >= min && value <= max) return value;
  field.errors.add(field.path, `must be from ${min} to ${max}, not ${value}`);
  return absent;
}
