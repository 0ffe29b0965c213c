// Words used in several views, in German.

export const COMMON = {
  language: 'Deutsch',
  error: 'Etwas ist schiefgegangen.',
  moment: 'Bitte warten …',
  loading: 'Wird geladen …',
  back: 'Zurück',
  close: 'Schließen',
  cancel: 'Abbrechen',
  more: 'Mehr',
  'again.soon': '{why} Neuer Versuch …',
  you: 'du',
  'fresh.newer': 'Eine neue Version ist verfügbar.',
  'fresh.reload': 'Neu laden',
  'fresh.later': 'Später',
  members: { one: '{n} Mitglied', other: '{n} Mitglieder' },
  private: 'privat',
  'role.owner': 'Eigentümer',
  'role.admin': 'Admin',
  'role.member': 'Mitglied',

  'browser.old':
    'Dieser Browser ist zu alt. Holdfast braucht Chrome oder Edge 116, Firefox 125, Safari 17.4 oder eine neuere Version.',
};
