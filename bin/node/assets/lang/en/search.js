// Search and the quick switcher, in English.

export const SEARCH = {
  'find.title': 'Search people, channels and messages',
  'find.hint': 'Name or search terms: lunch from:alice in:#general',
  'find.list': 'Search results',
  'find.several': 'New group message',
  'find.write': { one: 'Message {n} person', other: 'Message {n} people' },
  'find.picked': 'Recipients',
  'find.unpick': 'Remove {name}',
  'find.person': 'person',
  'find.none': 'No matching people or channels.',
  'find.texts': 'Messages',
  'find.looking': 'Searching messages …',
  'find.nothing': 'No results.',
  'find.older': 'Show older results',
  'find.count': { one: '{n} message found', other: '{n} messages found' },
};
