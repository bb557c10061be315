// Checks the pages against web-features' compatibility data. These rules work by year, and Safari 17.5 has all of
// Baseline 2023. Allow a later feature only if Safari 17.5 has it too, or if the page works without it.
import css from "@eslint/css";
import js from "eslint-plugin-baseline-js";

const scripts = {
  available: 2023,
  includeWebApis: { preset: "auto" },
  includeJsBuiltins: { preset: "auto" },
  ignoreFeatures: [
    "abortsignal-any",
    "abortsignal-timeout",
    "array-group",
    "audio-session",
    "intl-segmenter",
    "network-information",
    "top-level-await", // only in a module that no other imports
    "window", // open(), during a click
  ],
};
const styles = {
  available: 2023,
  allowAtRules: ["page"],
  allowFunctions: ["light-dark"],
  allowSelectors: ["fullscreen", "popover-open"],
  allowProperties: [
    "accent-color",
    "anchor-name",
    "overscroll-behavior",
    "resize",
    "scrollbar-color",
    "scrollbar-width",
    "text-wrap",
    "user-select",
  ],
};

export default [
  { files: ["**/*.js"], languageOptions: { ecmaVersion: 2024 }, plugins: { js }, rules: { "js/use-baseline": ["error", scripts] } },
  { files: ["**/*.css"], language: "css/css", plugins: { css }, rules: { "css/use-baseline": ["error", styles] } },
];
