import { LabUnavailable } from "../programs.ts";

/** What `scripts/lab help` prints. */
export const USAGE = `scripts/lab COMMAND [ARGUMENTS] [--name X]   The default name is 'lab'

  up [--nodes N]              start a lab with N nodes (3), and wait until they are Ready
  down                        stop the lab and remove it
  status                      list all labs, with their running and ended programs
  kubectl ARGS                run kubectl as the lab's administrator
  exec HOST [CMD...]          run a command (a shell) on client, control, backend, nodeN,
                              nodeN-pods or switch
  herald start|stop           install or uninstall Herald: the programs in dist/
  poweroff NODE..             cut the network and the power of the nodes
  crash NODE..                kill the speakers, which then restart
  stop NODE..                 stop the speakers cleanly, until restore
  pause NODE.. [--ms N]       pause the speakers for N milliseconds (300)
  dropapi NODE..              drop packets between the nodes and the API server
  loss PERCENT                drop this share of the frames on every link; 0 ends it
  partition NODE.. [--from H,H]  cut the nodes off from these hosts (from all other hosts)
  restore NODE..              end all failures of the nodes
  apiserver stop|start        stop or start the API server
  logs [WHAT]                 list the logs, or print those whose name begins with WHAT

With kubectl and exec, write --name before the other arguments:
  scripts/lab kubectl --name x get pods`;

/**
 * The commands, each with the arguments that it takes: `none`, `some` (at least one), `any` (any
 * number), `rest` (another program's arguments, with its options), or one word of `a|b`.
 */
const VERBS = {
  help: "none",
  up: "none",
  down: "none",
  status: "none",
  kubectl: "rest",
  exec: "rest",
  herald: "start|stop",
  apiserver: "stop|start",
  poweroff: "some",
  crash: "some",
  stop: "some",
  pause: "some",
  dropapi: "some",
  loss: "some",
  partition: "some",
  restore: "some",
  logs: "any",
} as const;

/** The name of a command of `scripts/lab`, such as "up". */
export type LabVerb = keyof typeof VERBS;

/** A parsed and validated command line of `scripts/lab`. `USAGE` describes the options. */
export interface LabCommand {
  readonly verb: LabVerb;
  readonly args: readonly string[];
  readonly name: string;
  readonly nodes: number;
  readonly ms: number;
  readonly from?: readonly string[];
}

/**
 * Reads the command line. Options of the lab come before the first argument of kubectl and exec,
 * and anywhere in the other commands.
 *
 * @throws LabUnavailable with a sentence that says what is wrong.
 */
export function parseCommand(argv: readonly string[]): LabCommand {
  const options = new Map<string, string>();
  const words: string[] = [];
  const rest = [...argv];
  while (rest.length > 0) {
    const word = rest.shift() ?? "";
    if (["-h", "--help"].includes(word) && words.length === 0) {
      return { verb: "help", args: [], name: "lab", nodes: 3, ms: 300 };
    }
    const [, option, inline] = /^--(name|nodes|from|ms)(?:=(.*))?$/.exec(word) ?? [];
    if (option !== undefined) {
      const value = inline ?? rest.shift();
      if (value === undefined) throw new LabUnavailable(`--${option} needs a value.`);
      options.set(option, value);
      continue;
    }
    words.push(word);
    // After the first argument of `kubectl` or `exec`, everything belongs to the command that runs
    // in the lab, including its options.
    if (words.length > 1 && VERBS[words[0] as LabVerb] === "rest") words.push(...rest.splice(0));
  }
  const [verb = "help", ...args] = words;
  checkWords(verb, args);
  const from = options.get("from")?.split(",");
  return {
    verb,
    args,
    name: options.get("name") ?? "lab",
    nodes: Number(options.get("nodes") ?? 3),
    ms: Number(options.get("ms") ?? 300),
    ...(from ? { from } : {}),
  };
}

function checkWords(verb: string, args: readonly string[]): asserts verb is LabVerb {
  if (!Object.hasOwn(VERBS, verb)) {
    throw new LabUnavailable(`Unknown command '${verb}'. 'scripts/lab help' lists all commands.`);
  }
  const shape = VERBS[verb as LabVerb];
  const first = args[0];
  if (shape === "none" && first !== undefined) {
    throw new LabUnavailable(`'${verb}' doesn't accept '${first}'. See 'scripts/lab help'.`);
  }
  if (shape === "some" && first === undefined) {
    const argument = verb === "loss" ? "a number, such as 2" : "the name of a node, such as node1";
    throw new LabUnavailable(`'${verb}' needs ${argument}.`);
  }
  if (verb === "loss" && (args.length !== 1 || !/^\d+(\.\d+)?$/.test(first ?? ""))) {
    throw new LabUnavailable("'loss' takes one number, such as 2.");
  }
  if (verb === "exec" && first === undefined) {
    throw new LabUnavailable("'exec' needs the name of a host, such as client.");
  }
  if (shape.includes("|") && (args.length !== 1 || !shape.split("|").includes(first ?? ""))) {
    throw new LabUnavailable(`'${verb}' needs ${shape.replace("|", " or ")}.`);
  }
}
