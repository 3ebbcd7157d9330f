// ESLint's recommended rules. The page runs in a browser, and all else in Node.js.
import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  { files: ['serve/page/**', 'tests/page/**'], languageOptions: { globals: globals.browser } },
  { ignores: ['serve/page/**'], languageOptions: { globals: globals.node } },
];
