// Imported messages, claim links and exports.

export const IMPORT = {
  'import.tag': 'Importiert',
  'import.tag.source': 'aus einem anderen Chat-Dienst',
  'import.end': 'Ende des importierten Verlaufs',
  'import.end.text':
    'Ein Eigentümer des Teams hat die Nachrichten darüber aus einem anderen Chat-Dienst importiert. Absender und Zeiten stammen aus dessen Export.',
  'import.explanation':
    'Ein Eigentümer des Teams hat diese Nachricht aus einem anderen Chat-Dienst importiert. Absender und Zeit stammen aus dessen Export.',
  'ticket.claim':
    'Dein Konto und deine Nachrichten sind hierher umgezogen. Wähle ein Passwort, um dein Konto zu aktivieren.',
  'claim.sso':
    'Dein Konto und deine Nachrichten sind hierher umgezogen. Melde dich mit {provider} an, um dein Konto zu aktivieren.',
  'claim.sso_or_password':
    'Dein Konto und deine Nachrichten sind hierher umgezogen. Melde dich mit {provider} an oder wähle ein Passwort, um dein Konto zu aktivieren.',
  'claim.submit': 'Konto aktivieren',
  'claim.sign_in': 'Schon aktiviert? Anmelden',
  'claim.void':
    'Dieser Link ist nicht mehr gültig. Wenn du dein Konto schon aktiviert hast, melde dich an. Andernfalls bitte einen Eigentümer des Teams um einen neuen Link.',
  'claim.done': 'Dein Konto ist bereit',
  'claim.done.text': 'Melde dich künftig mit deinem Passwort und diesem Benutzernamen an:',
  'claim.done.act': 'Weiter',
  'claim.unclaimed': 'noch nicht aktiviert',
  'claim.link': 'Aktivierungslink',
  'claim.link.ask': 'Aktivierungslink für {name} erstellen?',
  'claim.link.text':
    'Du erhältst einen Link, der einmalig und 30 Tage lang gültig ist und frühere Links ersetzt. Gib ihn nur dieser Person: Mit dem Link kann jeder das Konto übernehmen und dessen Nachrichten lesen.',
  'claim.link.act': 'Link erstellen',
  'claim.link.none': '{name} hat das Konto schon aktiviert oder ist gesperrt.',
  'export.title': 'Deine Daten',
  'export.text':
    'Lade eine ZIP-Datei mit deinem Profil, deinen Direktnachrichten und privaten Kanälen, deinen eigenen Nachrichten in öffentlichen Kanälen und den zugehörigen Dateien herunter.',
  'export.start': 'Meine Daten exportieren',
  'export.running': 'Der Export läuft. Lass diesen Tab geöffnet, bis die Datei gespeichert ist.',
  'export.done': 'Export abgeschlossen ({size}).',
  'export.refused': 'Der Export konnte nicht gestartet werden. {why}',
  'export.one_at_a_time':
    'Du kannst nur einen Export gleichzeitig ausführen. Warte einen Moment und versuche es erneut.',
  'export.interrupted':
    'Der Export wurde unterbrochen, und es wurde nichts gespeichert. Prüfe deine Verbindung und den freien Speicherplatz und versuche es erneut.',
  'audit.import_begun': '{by} hat einen Import gestartet',
  'audit.import_resumed': '{by} hat einen Import fortgesetzt',
  'audit.import_finished': '{by} hat einen Import abgeschlossen',
  'audit.import_abandoned': '{by} hat einen Import abgebrochen',
  'audit.claim_links_issued': {
    one: '{by} hat {n} Aktivierungslink erstellt',
    other: '{by} hat {n} Aktivierungslinks erstellt',
  },
  'audit.exported': '{by} hat die öffentlichen Kanäle und die eigenen Unterhaltungen exportiert',
  'audit.exported_private': '{by} hat alle Unterhaltungen exportiert, auch die privaten anderer Personen',
};
