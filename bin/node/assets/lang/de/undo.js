// The undo period, and the actions that wait for its end.

export const UNDO = {
  'undo.title': 'Frist zum Rückgängigmachen',
  'undo.title.text':
    'So lange lassen sich gelöschte Kanäle und von Eigentümern gelöschte Konten wiederherstellen. Eine kürzere Aufbewahrungsdauer oder Frist gilt erst danach.',
  'undo.suggestion':
    'Ohne diese Frist kann ein Versehen den Verlauf eines Kanals in Sekunden vernichten. Wir empfehlen 7 Tage.',
  'undo.off': 'Aus',
  'undo.deletion': 'Der Kanal verschwindet für alle, mit seinen Nachrichten und Dateien.',
  'undo.retention': 'Eine kürzere Dauer löscht zunächst nichts und steht unter Aktivität.',
  'undo.until': 'Das lässt sich bis {time} rückgängig machen.',
  'undo.effective': 'Erst dann gilt die Änderung.',
  'undo.erased': 'Die Inhalte werden bis {time} von allen Festplatten gelöscht.',
  'undo.private': 'einen privaten Kanal',
  'undo.leave':
    'Du bist das letzte Mitglied. Wenn du gehst, wird dieser private Kanal mit allen Nachrichten und Dateien gelöscht.',
  'undo.left': 'Du warst das letzte Mitglied, daher wurde {name} gelöscht.',
  'undo.action.leave': '{by} hat {channel} als letztes Mitglied verlassen und damit gelöscht',
  'undo.action.delete_channel': '{by} hat {channel} gelöscht',
  'undo.action.channel_retention': '{by} lässt Nachrichten in {channel} nach {time} löschen',
  'undo.action.retention': '{by} lässt Nachrichten nach {time} löschen',
  'undo.action.file_retention': '{by} lässt Dateien nach {time} löschen',
  'undo.action.undo_within': '{by} setzt die Frist zum Rückgängigmachen auf „{time}“',
  'undo.take_over':
    'Das Konto des letzten Mitglieds ist gelöscht. Wenn du diesen privaten Kanal wiederherstellst, wirst du sein einziges Mitglied und kannst den Verlauf lesen. Dies wird im Audit-Log festgehalten.',
  'audit.take_over_channel':
    '{by} hat einen privaten Kanal des gelöschten Kontos {user_name} wiederhergestellt und ist ihm beigetreten',
  'undo.act': 'Rückgängig',
  'undo.restore': 'Kanal wiederherstellen',
  'undo.name': 'Neuer Name',
  'undo.name.text': 'Ein anderer Kanal hat inzwischen seinen Namen.',
  'undo.done': 'Die Aktion wurde rückgängig gemacht.',
  'undo.kind.delete_channel': 'die Löschung eines Kanals',
  'undo.kind.channel_retention': 'eine kürzere Aufbewahrungsdauer eines Kanals',
  'undo.kind.retention': 'eine kürzere Aufbewahrungsdauer für Nachrichten',
  'undo.kind.file_retention': 'eine kürzere Aufbewahrungsdauer für Dateien',
  'undo.kind.undo_within': 'eine kürzere Frist zum Rückgängigmachen',
  'audit.undo_within': '{by} hat die Frist zum Rückgängigmachen geändert: {time}',
  'audit.undo': '{by} hat {what} rückgängig gemacht',
  'audit.discard': '{by} hat {what} vorzeitig wirksam gemacht',
  'error.undo_within_invalid': 'Diese Frist ist nicht zulässig.',
  'error.no_such_pending_action': 'Das ist bereits wirksam oder wurde schon rückgängig gemacht.',
  'error.too_many_deleted_channels':
    'Zu viele gelöschte Kanäle lassen sich noch wiederherstellen. Archiviere diesen vorerst.',
  'error.channel_abandoned': 'Kein früheres Mitglied dieses Kanals ist noch aktiv.',
  'error.disk_not_full': 'Die Frist kann nur vorzeitig enden, solange der Speicherplatz für Uploads nicht reicht.',
  'undo.where': 'Öffne dazu „Aktivität“.',
};
