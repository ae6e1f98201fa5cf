/**
 * Logs: one JSON object per line on stdout. Each has `ts` (RFC 3339), `level` (text), `event` (a
 * name for programs), `msg` (a sentence for people) and the event's fields. The pure state machines
 * never log: the code that drives them does.
 */
import { pino } from "pino";

/** The levels of `--log-level`, from everything to nothing. */
export const logLevels = ["all", "debug", "info", "warn", "error", "none"] as const;
/** A value of the flag `--log-level`. */
export type LogLevel = (typeof logLevels)[number];

/**
 * Fields of a line. Secrets never become fields. An Error is written as its message, without its
 * `cause`, because that can be a parser's error that quotes its input.
 */
export type LogFields = Readonly<Record<string, unknown>>;

/**
 * Writes log lines. `event` is a constant name for programs, and the field `msg` is a sentence for
 * people.
 */
export interface Logger {
  debug(event: string, fields?: LogFields): void;
  info(event: string, fields?: LogFields): void;
  warn(event: string, fields?: LogFields): void;
  error(event: string, fields?: LogFields): void;
}

/** Receives the lines. Each call of `write` has one line with its newline. */
export interface LogDestination {
  write(line: string): void;
}

const pinoLevels = {
  all: "trace",
  debug: "debug",
  info: "info",
  warn: "warn",
  error: "error",
  none: "silent",
} as const;

/**
 * Creates a logger. Lines are written synchronously, so none is lost when the process ends, and no
 * buffer grows.
 *
 * @param destination stdout, or a fake in tests.
 */
export function createLogger(
  level: LogLevel,
  destination: LogDestination = pino.destination({ fd: 1, sync: true }),
): Logger {
  const sink = pino(
    {
      level: pinoLevels[level],
      base: null,
      timestamp: () => `,"ts":"${new Date().toISOString()}"`,
      formatters: { level: (label) => ({ level: label }) },
    },
    destination,
  );
  return {
    debug: (event, fields) => sink.debug(line(event, fields)),
    info: (event, fields) => sink.info(line(event, fields)),
    warn: (event, fields) => sink.warn(line(event, fields)),
    error: (event, fields) => sink.error(line(event, fields)),
  };
}

function line(event: string, fields: LogFields | undefined): Record<string, unknown> {
  const out: Record<string, unknown> = { event };
  for (const [key, value] of Object.entries(fields ?? {})) {
    // The line itself uses the three reserved keys. A field with the same name would appear twice
    // in the JSON.
    const name = key === "ts" || key === "level" || key === "event" ? `${key}_` : key;
    out[name] = value instanceof Error ? value.message : value;
  }
  return out;
}
