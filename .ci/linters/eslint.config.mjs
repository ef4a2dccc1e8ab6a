import js from "@eslint/js";
import globals from "globals";

const viewer = "src/testbed/report/viewer/**";

export default [
  js.configs.recommended,
  { ignores: [viewer], languageOptions: { globals: globals.node } },
  // The browser tests pass functions to the page.
  { files: [viewer, "tests/browser/**"], languageOptions: { globals: globals.browser } },
];
