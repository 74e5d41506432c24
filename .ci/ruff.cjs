// Runs ruff on files: node ruff.cjs NODE-MODULES OPTIONS-AS-JSON FILE... Debian has no package of ruff, npm has one for Node.js.
const fs = require("fs");
const [directory, options, ...files] = process.argv.slice(2);
const { PositionEncoding, Workspace } = require(directory + "/@astral-sh/ruff-wasm-nodejs");
const workspace = new Workspace(JSON.parse(options), PositionEncoding.Utf32);
let found = 0;
for (const file of files)
  for (const { code, message, start_location: at } of workspace.check(fs.readFileSync(file, "utf8"))) {
    console.log(`${file}:${at.row}:${at.column}: error: ${code} ${message}`);
    found++;
  }
process.exit(found ? 1 : 0);
