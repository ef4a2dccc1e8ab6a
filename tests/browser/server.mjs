// Starts `retrial play` for one test. The variable RETRIAL has the path of the binary.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";

export const require = createRequire(`${process.env.NODE_PATH}/`);

/** Serves a lesson, or else a file with this text, from a directory of its own. Both last until the end of the test. */
export const serve = async (context, name, text) => {
  const directory = mkdtempSync(join(tmpdir(), "play-"));
  if (text) writeFileSync(join(directory, name), text);
  const server = spawn(process.env.RETRIAL, ["play", name], { cwd: directory, stdio: ["ignore", "pipe", "inherit"] });
  context.after(() => {
    server.kill();
    rmSync(directory, { recursive: true });
  });
  const [line] = await once(server.stdout, "data");
  return { address: String(line).split(" ")[0], directory, server };
};
