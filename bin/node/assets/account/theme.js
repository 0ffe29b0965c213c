// The choice between the light and the dark theme, which each browser stores for itself.

import { h } from '../dom.js';
import { t } from '../words.js';

const THEME_KEY = 'holdfast-theme';
/** The condition under which the stylesheet's dark colors apply. @type {Record<string, string>} */
const DARK_WHEN = { system: '(prefers-color-scheme:dark)', light: '(width:0)', dark: 'all' };

/** @type {CSSMediaRule | undefined} */
let darkRule;

function storedTheme() {
  try {
    return Object.keys(DARK_WHEN).find((name) => name === localStorage.getItem(THEME_KEY)) ?? 'system';
  } catch {
    return 'system';
  }
}

export function applyTheme(theme = storedTheme()) {
  if (theme === 'system' && !darkRule) return;
  darkRule ??= [...document.styleSheets[0].cssRules]
    .filter((rule) => rule instanceof CSSMediaRule)
    .find(({ media }) => media.mediaText.includes('prefers-color-scheme'));
  if (darkRule) darkRule.media.mediaText = DARK_WHEN[theme];
  document.documentElement.style.colorScheme = theme === 'system' ? '' : theme;
}

export function themeChoice() {
  const onchange = () => {
    applyTheme(choice.value);
    try {
      localStorage.setItem(THEME_KEY, choice.value);
    } catch {
      // Without storage, the choice lasts until a reload.
    }
  };
  const options = Object.keys(DARK_WHEN).map((value) =>
    h('option', { value, selected: value === storedTheme() }, t(`theme.${value}`)),
  );
  const choice = h('select', { 'data-testid': 'theme', onchange }, ...options);
  return h('label', { class: 'panel choice' }, h('span', {}, h('b', {}, t('theme.title'))), choice);
}
