import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { languageOptions: { globals: globals.browser }, rules: { eqeqeq: ["error", "smart"], "no-var": "error", "prefer-const": "error" } },
  { files: ["**/*.mjs"], languageOptions: { globals: globals.node } },
  // Browser tests evaluate these in ComfyUI's page.
  { files: ["deploy/test/browser/testdata/*.js"], languageOptions: { globals: { app: "readonly" } } },
];
