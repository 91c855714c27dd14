// Browser tests. Usage: `node test.mjs BINARY DIRECTORY [PART]...`. Requires axe-core in NODE_PATH.

import { browser } from "./chromium.mjs";
import { check, finish, parts } from "./checks.mjs";

const PARTS = ["scripts", "digests", "dots", "play", "problems", "links", "reports"];

const { open, troubles, close } = await browser();
for (const part of parts.length ? parts : PARTS) await (await import(`./${part}.mjs`)).default(open);
check("no error in any console", troubles.length === 0, troubles.join("; "));
await close();
finish();
