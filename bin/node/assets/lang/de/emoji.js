// The emoji picker and custom emoji, in German.

export const EMOJI = {
  'emoji.find': 'Emoji suchen (englischer Name)',
  'emoji.none': 'Kein Emoji gefunden.',
  'emoji.used': 'Zuletzt verwendet',
  'emoji.faces': 'Smileys',
  'emoji.people': 'Menschen',
  'emoji.nature': 'Natur',
  'emoji.food': 'Essen und Trinken',
  'emoji.doing': 'Aktivitäten und Orte',
  'emoji.things': 'Objekte',
  'emoji.signs': 'Symbole und Flaggen',
  'emoji.own': 'Benutzerdefiniert',
  'emoji.own.add': 'Emoji hinzufügen',
  'emoji.own.title': 'Benutzerdefinierte Emoji',
  'emoji.own.file': 'Bild',
  'emoji.own.name': 'Name',
  'emoji.own.note': 'Schreibe den Namen zwischen Doppelpunkte, um es zu verwenden, etwa :party:',
  'emoji.own.ask': '{name} entfernen?',
  'emoji.own.text': 'Nachrichten und Reaktionen zeigen stattdessen seinen Namen.',
  'emoji.own.remove': 'Entfernen',
};
