/** Problems, each with its next step and a command to copy. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Problem } from "../../../lib/diagnosis/problem.ts";

/** The color of a state. */
export type Tone = "good" | "warning" | "error";

export function toneOf(problems: readonly Problem[]): Tone {
  if (problems.some(({ severity }) => severity === "error")) return "error";
  return problems.length > 0 ? "warning" : "good";
}

export function ClusterProblem({ problem }: { readonly problem: Problem }): JSX.Element {
  const { severity, message, nextStep, command } = problem;
  const { kind, name } = problem.subject;
  return (
    <li class="card">
      <details>
        <summary class="line">
          <span class={`state ${severity}`}>{SEVERITY[severity]}</span>
          <span>
            <strong>
              {kind} {name}:
            </strong>{" "}
            {message}
          </span>
        </summary>
        <p>{nextStep}</p>
        <Command text={command} />
      </details>
    </li>
  );
}

const SEVERITY = { error: "Error", warning: "Warning" } as const;

export function ServiceProblem({ problem }: { readonly problem: Problem }): JSX.Element {
  const { severity, message, nextStep, command } = problem;
  return (
    <div class="problem">
      <p>
        <strong class={severity}>{SEVERITY[severity]}:</strong> {message} {nextStep}
      </p>
      <Command text={command} />
    </div>
  );
}

function Command({ text }: { readonly text: string | undefined }): JSX.Element {
  return text === undefined ? (
    <></>
  ) : (
    <div class="command">
      <pre tabIndex={0}>{text}</pre>
      <Copy text={text} />
    </div>
  );
}

function Copy({ text }: { readonly text: string }): JSX.Element {
  const [isDone, setDone] = useState(false);
  return (
    <button
      type="button"
      onClick={() => void navigator.clipboard.writeText(text).then(() => setDone(true))}
      onBlur={() => setDone(false)}
    >
      {isDone ? "Copied" : "Copy"}
    </button>
  );
}
