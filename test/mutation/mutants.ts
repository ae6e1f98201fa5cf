/** Makes the mutants of a source file: small, mechanical faults that a test should notice. */

import { type ESTree, parseSync, Visitor } from "vite";

export interface Mutant {
  readonly line: number;
  readonly before: string;
  readonly after: string;
  /** The whole file with the fault. */
  readonly source: string;
}

interface Span {
  readonly start: number;
  readonly end: number;
}

/** Comparisons are off by one, and the rest is inverted. */
const OPERATORS: Readonly<Record<string, string>> = {
  "<": "<=",
  "<=": "<",
  ">": ">=",
  ">=": ">",
  "===": "!==",
  "!==": "===",
  "+": "-",
  "-": "+",
  "*": "/",
  "/": "*",
};
const FUNCTIONS: Readonly<Record<string, string>> = {
  "Math.min": "Math.max",
  "Math.max": "Math.min",
};

export function mutantsOf(path: string, source: string): Mutant[] {
  const mutants: Mutant[] = [];
  const textOf = ({ start, end }: Span): string => source.slice(start, end);
  const replace = (span: Span, after: string | undefined): void => {
    if (after === undefined) return;
    const head = source.slice(0, span.start);
    const line = head.split("\n").length;
    mutants.push({
      line,
      before: textOf(span),
      after,
      source: head + after + source.slice(span.end),
    });
  };
  const fixCondition = ({ test }: { test: ESTree.Expression }): void => {
    replace(test, "true");
    replace(test, "false");
  };
  let typeDepth = 0;
  const visitor = new Visitor({
    IfStatement: fixCondition,
    ConditionalExpression: fixCondition,
    LogicalExpression(node) {
      if (node.operator === "??") return;
      replace(node, `(${textOf(node.left)})`);
      replace(node, `(${textOf(node.right)})`);
    },
    BinaryExpression(node) {
      const operator = OPERATORS[node.operator];
      if (operator === undefined) return;
      replace(node, `${textOf(node.left)} ${operator} ${textOf(node.right)}`);
    },
    UnaryExpression(node) {
      if (node.operator === "!") replace(node, textOf(node.argument));
    },
    MemberExpression: (node) => replace(node, FUNCTIONS[textOf(node)]),
    ExpressionStatement: (node) => replace(node, ";"),
    ReturnStatement(node) {
      if (node.argument?.type === "CallExpression") replace(node, "return;");
    },
    Literal(node) {
      if (typeDepth === 0) replace(node, otherLiteral(node.value));
    },
    TSLiteralType() {
      typeDepth += 1;
    },
    "TSLiteralType:exit"() {
      typeDepth -= 1;
    },
  });
  visitor.visit(parseSync(path, source).program);
  return mutants;
}

function otherLiteral(value: unknown): string | undefined {
  if (typeof value === "boolean") return String(!value);
  if (typeof value !== "number") return undefined;
  return String(value === 0 ? 1 : 2 * value);
}
