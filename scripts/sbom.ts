/**
 * Prints the software bill of materials of the image, in the format CycloneDX 1.5. `npm sbom` would
 * also list the packages that the bundles leave out.
 *
 * `node scripts/sbom.ts BUNDLES DPKG NODE`: the directory with the result of scripts/build.ts, the
 * directory with dpkg's list of the image's packages, and the package.json of its Node.js.
 */
import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { heraldVersion } from "../lib/runtime/version.ts";

interface Package {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
}

const [bundles, dpkg, nodePackage = ""] = process.argv.slice(2);

const node = { name: "node", version: readPackage(nodePackage).version };

const npmPackages = globSync(`${bundles}/**/package.json`).toSorted().map(readPackage);

const debianPackages = execFileSync("dpkg-query", [`--admindir=${dpkg}`, "--show"], {
  encoding: "utf8",
})
  .trim()
  .split("\n")
  .map((line) => {
    const [nameAndArchitecture = "", version = ""] = line.split("\t");
    return { name: nameAndArchitecture.replace(/:.*/, ""), version };
  });

console.log(
  JSON.stringify({
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: { component: { type: "container", name: "herald", version: heraldVersion } },
    components: [
      component("generic", node),
      ...npmPackages.map((each) => component("npm", each)),
      ...debianPackages.map((each) => component("deb/debian", each)),
    ],
  }),
);

function readPackage(path: string): Package {
  return JSON.parse(readFileSync(path, "utf8")) as Package;
}

/**
 * Describes a package as a CycloneDX component.
 *
 * @param origin the type and namespace of the package URL
 */
function component(origin: string, { name, version, license }: Package): object {
  const purl = `pkg:${origin}/${name.replace("@", "%40")}@${encodeURIComponent(version)}`;
  const licenses = license === undefined ? [] : [{ expression: license }];
  return { type: "library", name, version, purl, licenses };
}
