// A row of tabs, each of which shows one panel.

import { h, set, show } from '../dom.js';

export class Tabs {
  /**
   * @param {string} label
   * @param {{name: string, text: string, content: any[]}[]} tabs
   * @param {(name: string) => void} [onChoose] replaces showing the panel
   */
  constructor(label, tabs, onChoose = (name) => this.select(name)) {
    this.tabs = tabs.map(({ name, text, content }) => ({
      name,
      button: h(
        'button',
        { type: 'button', role: 'tab', 'data-testid': `tab-${name}`, onclick: () => onChoose(name) },
        text,
      ),
      panel: h('div', { class: 'tab-panel', role: 'tabpanel', 'aria-label': text }, ...content),
    }));
    /** @type {HTMLElement[]} */
    this.elements = [
      h('div', { class: 'tabs', role: 'tablist', 'aria-label': label }, ...this.tabs.map(({ button }) => button)),
      ...this.tabs.map(({ panel }) => panel),
    ];
    this.select();
  }

  /** @param {string} [name] an unknown one selects the first tab */
  select(name) {
    const selected = this.tabs.find((tab) => tab.name === name) ?? this.tabs[0];
    for (const tab of this.tabs) {
      set(tab.button, 'aria-selected', String(tab === selected));
      show(tab.panel, tab === selected);
    }
  }
}
