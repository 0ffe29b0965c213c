// Words used in several views, in English.

export const COMMON = {
  language: 'English',
  error: 'Something went wrong.',
  moment: 'Please wait …',
  loading: 'Loading …',
  back: 'Back',
  close: 'Close',
  cancel: 'Cancel',
  more: 'More',
  'again.soon': '{why} Retrying …',
  you: 'you',
  'fresh.newer': 'A new version is available.',
  'fresh.reload': 'Reload',
  'fresh.later': 'Later',
  members: { one: '{n} member', other: '{n} members' },
  private: 'private',
  'role.owner': 'owner',
  'role.admin': 'admin',
  'role.member': 'member',

  'browser.old':
    'This browser is too old. Holdfast needs Chrome or Edge 116, Firefox 125, Safari 17.4, or a later version.',
};
