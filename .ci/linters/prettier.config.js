// Prettier's defaults with longer lines. Scripts in `.mjs` files use double quotes, and all others single quotes.

export default {
  printWidth: 120,
  singleQuote: true,
  quoteProps: 'preserve',
  embeddedLanguageFormatting: 'off',
  overrides: [{ files: '../../**/*.mjs', options: { singleQuote: false } }],
};
