import packageJson from "../../package.json" with { type: "json" };

/** Herald's version, from package.json. */
export const heraldVersion: string = packageJson.version;
