/** Part of `npm run check`: two rules of style that the formatter and the linter don't have. */
import { globSync, readFileSync } from "node:fs";

/** The formatter wraps code at this width, but leaves comments and strings as they are. */
const MAX_COLUMNS = 100;

/** The last line of an import declaration. */
const END_OF_IMPORT = /^(import|} from) .*;$/;
const COMMENT = /^(\/\/|\/\*\*| \*)/;

function wideLines(lines: readonly string[]): number[] {
  return lines.flatMap((line, index) => (Array.from(line).length > MAX_COLUMNS ? [index + 1] : []));
}

/**
 * The lines at which a comment starts between two imports. The formatter sorts the imports, and
 * moves a file's opening comment with the first one, unless a blank line follows the comment.
 */
function commentsBetweenImports(lines: readonly string[]): number[] {
  return lines.flatMap((line, index) => {
    if (!COMMENT.test(line) || !END_OF_IMPORT.test(lines[index - 1] ?? "")) return [];
    const nextCode = lines.slice(index).find((later) => !COMMENT.test(later));
    return nextCode?.startsWith("import ") === true ? [index + 1] : [];
  });
}

function report(file: string, lineNumbers: readonly number[], advice: string): void {
  for (const line of lineNumbers) {
    console.error(`${file}:${line}: ${advice}`);
    process.exitCode = 1;
  }
}

// Git can't list the files of a downloaded archive.
const files = globSync("**/*.{ts,tsx}", { exclude: ["node_modules", "dist", "test-results"] });

for (const file of files) {
  const lines = readFileSync(file, "utf8").split("\n");
  report(file, wideLines(lines), `Wrap this line at ${MAX_COLUMNS} columns.`);
  report(
    file,
    commentsBetweenImports(lines),
    "Move the opening comment to the top, and put a blank line after it.",
  );
}
