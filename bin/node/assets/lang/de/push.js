// Push notifications and opening without a node, in German.

export const PUSH = {
  'push.title': 'Push-Benachrichtigungen',
  'push.state.off': 'Lass dich auf diesem Gerät auch benachrichtigen, wenn Holdfast geschlossen ist.',
  'push.state.on': 'Dieses Gerät wird auch benachrichtigt, wenn Holdfast geschlossen ist.',
  'push.state.disabled':
    'Push-Benachrichtigungen sind für dieses Team ausgeschaltet. Bitte einen Eigentümer, sie einzuschalten.',
  'push.state.disabled.owner':
    'Push-Benachrichtigungen sind für dieses Team ausgeschaltet. Du kannst sie unter Team > Einstellungen einschalten.',
  'push.state.blocked':
    'Benachrichtigungen sind auf diesem Gerät blockiert. Erlaube sie in den Website-Einstellungen deines Browsers oder, bei einer installierten App, in den Systemeinstellungen, und lade die Seite neu.',
  'push.state.unsupported':
    'Push-Benachrichtigungen sind in diesem Browser nicht verfügbar. Sie brauchen HTTPS mit einem vertrauenswürdigen Zertifikat und funktionieren nicht in privaten Fenstern.',
  'push.state.install': 'Füge Holdfast auf iPhone und iPad zuerst zum Home-Bildschirm hinzu:',
  'push.install.share': 'Tippe im Menü des Browsers auf „Teilen“.',
  'push.install.add': 'Tippe auf „Zum Home-Bildschirm“.',
  'push.install.open': 'Öffne Holdfast vom Home-Bildschirm aus, melde dich an und kehre zu dieser Seite zurück.',
  'push.textless': 'In deinem Team enthalten Push-Benachrichtigungen keinen Nachrichtentext.',
  'push.on': 'Für dieses Gerät einschalten',
  'push.off': 'Für dieses Gerät ausschalten',
  'push.unreachable':
    'Der Browser konnte sich nicht bei seinem Push-Dienst anmelden. Prüfe deine Netzwerkverbindung und ob Push-Nachrichten in den Browser-Einstellungen eingeschaltet sind.',
  'push.devices': 'Deine Geräte',
  'push.device.this': 'Dieses Gerät',
  'push.device.unknown': 'Unbekanntes Gerät',
  'push.device.added': 'Hinzugefügt: {time}',
  'push.test': 'Test senden',
  'push.test.sent':
    'Testbenachrichtigung gesendet. Wenn sie nicht erscheint, prüfe die Benachrichtigungseinstellungen des Geräts.',
  'push.remove': 'Entfernen',
  'snapshot.title': 'Neueste Nachrichten auf diesem Gerät speichern',
  'snapshot.text':
    'Die App öffnet sich dann sofort, auch ohne Netz. Wer dieses Gerät benutzt, kann sie lesen, bis du dich abmeldest.',
  'snapshot.forbidden': 'Ein Eigentümer hat das für das Team deaktiviert, daher wird nichts gespeichert.',
  'snapshot.banner': 'Nicht verbunden. Zuletzt aktualisiert {age}.',
  'snapshot.top': 'Auf diesem Gerät sind nur die neuesten Nachrichten gespeichert.',
  'snapshot.offline': 'Dafür ist eine Verbindung nötig.',
  'policy.devices': 'Geräte',
  'policy.device_snapshots': 'Mitglieder dürfen neueste Nachrichten auf ihren Geräten speichern',
  'policy.device_snapshots.text':
    'Ihre App öffnet sich dann auch ohne Netz. Ein ausgeschaltetes Gerät behält seine Kopie, bis die App wieder läuft.',
  'audit.device_snapshots.on': '{by} hat das Speichern von Nachrichten auf Geräten erlaubt',
  'audit.device_snapshots.off': '{by} hat das Speichern von Nachrichten auf Geräten verboten',
  'offline.others':
    'Du kannst auch direkt einen anderen Knoten öffnen, aber deine Entwürfe und ungesendeten Nachrichten bleiben unter dieser Adresse:',
  'offline.sign_in':
    'Der Knoten unter dieser Adresse ist ausgefallen, aber der Chat läuft. Melde dich an, um auf einem anderen Knoten weiterzumachen.',
};
