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
  'file.folder': 'Ordner können nicht hochgeladen werden. Hänge die Dateien darin oder ein ZIP-Archiv an.',
  'viewer.previous': 'Vorheriges Bild',
  'viewer.next': 'Nächstes Bild',
  'viewer.position': '{n} von {count}',
  'viewer.in': 'Vergrößern',
  'viewer.out': 'Verkleinern',
  'viewer.fit': 'An Fenster anpassen',
  'viewer.percent': '{n} %',
  'viewer.save': 'Herunterladen',
  'viewer.broken': 'Dieses Bild kann nicht angezeigt werden. Du kannst es trotzdem herunterladen.',
};
