// The catalogs of all languages, by their codes.

import { readFileSync, readdirSync } from "node:fs";

const FOLDER = new URL("../../../bin/node/assets/lang/", import.meta.url);

export const CATALOGS = Object.fromEntries(
  readdirSync(FOLDER).map((name) => [
    name.replace(".json", ""),
    JSON.parse(readFileSync(new URL(name, FOLDER), "utf8")),
  ]),
);
