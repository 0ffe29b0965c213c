// The emoji picker and custom emoji, in English.

export const EMOJI = {
  'emoji.find': 'Search emoji',
  'emoji.none': 'No emoji found.',
  'emoji.used': 'Recently used',
  'emoji.faces': 'Smileys',
  'emoji.people': 'People',
  'emoji.nature': 'Nature',
  'emoji.food': 'Food and drink',
  'emoji.doing': 'Activities and places',
  'emoji.things': 'Objects',
  'emoji.signs': 'Symbols and flags',
  'emoji.own': 'Custom',
  'emoji.own.add': 'Add emoji',
  'emoji.own.title': 'Custom emoji',
  'emoji.own.file': 'Image',
  'emoji.own.name': 'Name',
  'emoji.own.note': 'To use it, type its name between colons, like :party:',
  'emoji.own.ask': 'Remove {name}?',
  'emoji.own.text': 'Messages and reactions will show its name instead.',
  'emoji.own.remove': 'Remove',
};
