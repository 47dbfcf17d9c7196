// Report scripts run in a browser, and tools in Node.js.
import js from "@eslint/js";
import globals from "globals";

/** @type {import("eslint").Linter.Config[]} */
export default [js.configs.recommended, { languageOptions: { globals: { ...globals.browser, ...globals.node } } }];
