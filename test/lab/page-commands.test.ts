import { expect, test } from "vitest";
import { pageBlocks } from "./page-commands.ts";

const PAGE = `# Guide
Not a block: \`sh\`.

## Install
\`\`\`sh
# a comment, not a heading
make image
\`\`\`
1. Save this:

   \`\`\`yaml title="pool.yaml"
   kind: Pool
   spec:
     size: 1
   \`\`\`
## Remove
\`\`\`
NAME  AGE
\`\`\`
`;

test("a block has its headings, its file, and its text without the list's indentation", () => {
  expect(pageBlocks(PAGE)).toEqual([
    {
      language: "sh",
      text: "# a comment, not a heading\nmake image\n",
      headings: ["Guide", "Install"],
      line: 5,
    },
    {
      language: "yaml",
      file: "pool.yaml",
      text: "kind: Pool\nspec:\n  size: 1\n",
      headings: ["Guide", "Install"],
      line: 11,
    },
    { language: "", text: "NAME  AGE\n", headings: ["Guide", "Remove"], line: 17 },
  ]);
});
