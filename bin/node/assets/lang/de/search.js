// Search and the quick switcher, in German.

export const SEARCH = {
  'find.title': 'Personen, Kanäle und Nachrichten suchen',
  'find.hint': 'Name oder Suchbegriffe: Essen from:alice in:#general',
  'find.list': 'Suchergebnisse',
  'find.several': 'Neue Gruppennachricht',
  'find.write': { one: 'Nachricht an {n} Person', other: 'Nachricht an {n} Personen' },
  'find.picked': 'Empfänger',
  'find.unpick': '{name} entfernen',
  'find.person': 'Person',
  'find.none': 'Keine passenden Personen oder Kanäle.',
  'find.texts': 'Nachrichten',
  'find.looking': 'Nachrichten werden durchsucht …',
  'find.nothing': 'Keine Ergebnisse.',
  'find.older': 'Ältere Ergebnisse anzeigen',
  'find.count': { one: '{n} Nachricht gefunden', other: '{n} Nachrichten gefunden' },
};
