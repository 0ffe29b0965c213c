// Attachments, in German.

export const ATTACHMENTS = {
  'file.attach': 'Dateien anhängen',
  'file.tray': 'Anhänge',
  'file.drop': '{name} entfernen',
  'file.going': '{n} % von {size}',
  'file.waits': 'Wird nach dem Hochladen gesendet.',
  'file.level': 'Anhänge sind erst verfügbar, wenn alle Knoten aktualisiert sind.',
  'file.many': 'Du kannst bis zu {n} Dateien anhängen.',
  'file.open': '{name} öffnen',
  'file.save': '{name} herunterladen',
  'file.gone': { one: 'Diese Datei ist abgelaufen.', other: '{n} Dateien sind abgelaufen.' },
};
