// ESLint's recommended rules, with the globals of the environment that each file runs in.

import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  {
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      eqeqeq: 'error',
      'no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
      'no-var': 'error',
      'prefer-const': 'error',
    },
  },
  { files: ['bin/node/assets/**'], languageOptions: { globals: globals.browser } },
  { ignores: ['bin/node/assets/**'], languageOptions: { globals: globals.nodeBuiltin } },
  // Scenarios also contain functions that run in the browser.
  { files: ['tests/browser/**'], languageOptions: { globals: globals.browser } },
];
