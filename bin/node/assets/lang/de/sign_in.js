// Two-factor authentication, single sign-on and the team's settings for them, in German.

export const SIGN_IN = {
  'security.title': 'Sicherheit',
  'password.first': 'Passwort festlegen',
  'password.first.done': 'Passwort festgelegt. Du wurdest auf allen anderen Geräten abgemeldet.',
  'password.unusable': 'In diesem Team können sich nur Eigentümer mit einem Passwort anmelden.',
  'reauth.needed': 'Bestätige zuerst deine Identität.',
  'reauth.provider': 'Mit {provider} bestätigen',
  'reauth.instead': 'Stattdessen mit {provider} bestätigen',
  'reauth.done': 'Deine Identität ist bestätigt.',

  'totp.title': 'Zwei-Faktor-Authentifizierung',
  'totp.prompt': 'Gib einen Code ein, um die Anmeldung abzuschließen.',
  'totp.code': 'Code aus deiner Authenticator-App',
  'totp.recovery_code': 'Wiederherstellungscode',
  'totp.use_recovery': 'Wiederherstellungscode verwenden',
  'totp.use_app': 'Authenticator-App verwenden',
  'totp.verify': 'Bestätigen',
  'totp.continue': 'Weiter',
  'totp.is_off': 'Aus. Schütze dein Konto mit einem Code von deinem Smartphone.',
  'totp.is_on': 'An. Du gibst bei der Anmeldung einen Code ein.',
  'totp.is_required': 'An. Dein Team verlangt sie.',
  'totp.set_up': 'Einrichten',
  'totp.setup': 'Zwei-Faktor-Authentifizierung einrichten',
  'totp.setup.text':
    'Du brauchst eine Authenticator-App oder einen Passwortmanager, der Codes erzeugt. Du wirst auf allen anderen Geräten abgemeldet.',
  'totp.enroll':
    'Du bist als {name} angemeldet. Dein Team verlangt die Zwei-Faktor-Authentifizierung. Richte sie ein, um fortzufahren.',
  'totp.replace': 'App wechseln',
  'totp.replace.text':
    'Deine bisherige App und deine Wiederherstellungscodes gelten, bis du die neue App eingerichtet hast. Dann wirst du auf allen anderen Geräten abgemeldet.',
  'totp.scan': 'Scanne diesen QR-Code mit deiner Authenticator-App und gib dann den angezeigten Code ein.',
  'totp.qr': 'QR-Code mit dem Einrichtungsschlüssel',
  'totp.manual': 'Oder gib diesen Schlüssel in der App ein:',
  'totp.open': 'Authenticator-App auf diesem Gerät öffnen',
  'totp.turn_on': 'Aktivieren',
  'totp.turn_off': 'Deaktivieren',
  'totp.off.ask': 'Zwei-Faktor-Authentifizierung deaktivieren?',
  'totp.off.text': 'Du brauchst zur Anmeldung keinen Code mehr. Deine Wiederherstellungscodes werden gelöscht.',
  'totp.codes': 'Wiederherstellungscodes',
  'totp.codes.left': { one: '{n} Code übrig', other: '{n} Codes übrig' },
  'totp.codes.once':
    'Wenn du dein Smartphone verlierst, kannst du dich mit jedem dieser Codes einmal anmelden. Bewahre sie jetzt sicher auf: Sie werden nicht noch einmal angezeigt.',
  'totp.codes.download': 'Herunterladen',
  'totp.codes.saved': 'Ich habe sie gespeichert',
  'totp.codes.replace': 'Neue Codes erzeugen',
  'totp.codes.replace.text': 'Deine bisherigen Wiederherstellungscodes werden ungültig.',
  'totp.remove': '2FA entfernen',
  'totp.remove.label': 'Zwei-Faktor-Authentifizierung entfernen',
  'totp.remove.ask': 'Zwei-Faktor-Authentifizierung für {name} entfernen?',
  'totp.remove.text':
    'Die Person kann sich dann ohne Code anmelden. Vergewissere dich, dass die Bitte wirklich von ihr stammt. Dies wird im Audit-Log festgehalten.',
  'totp.remove.none': '{name} verwendet keine Zwei-Faktor-Authentifizierung.',
  'totp.remove.done': 'Die Zwei-Faktor-Authentifizierung für {name} wurde entfernt.',

  'sso.title': 'Single Sign-on',
  'sso.sign_in': 'Mit {provider} anmelden',
  'sso.or': 'oder',
  'sso.owner': 'Eigentümer und Gäste: Passwort verwenden',
  'reset.history': 'Von anderen zurückgesetzt',
  'reset.password': '{time}: Dein Passwort wurde mit einem Link von @{name} zurückgesetzt.',
  'reset.second_factor': '{time}: @{name} hat deine Zwei-Faktor-Authentifizierung entfernt.',
  'reset.rescue': '{time}: Dein Konto wurde mit einem Notfall-Link von einem Server zurückgesetzt.',
  'reset.advice': 'Wenn du damit nicht gerechnet hast, wende dich an einen Eigentümer.',
  'reset.seen': 'Verstanden',
  'reset.ended.password': 'Du wurdest abgemeldet, weil dein Passwort mit einem Link von @{name} zurückgesetzt wurde.',
  'reset.ended.second_factor': 'Du wurdest abgemeldet, weil @{name} deine Zwei-Faktor-Authentifizierung entfernt hat.',
  'reset.ended.rescue':
    'Du wurdest abgemeldet, weil dein Konto mit einem Notfall-Link von einem Server zurückgesetzt wurde.',
  'reset.mail.text':
    'Die Person erhält an ihre bestätigte Adresse eine E-Mail mit deinem Namen und einem Link, der einmalig und 24 Stunden lang gültig ist.',
  'reset.mail.done': 'Ein Link ist auf dem Weg zu {name}.',
  'audit.mail_reset': '{by} hat {user} per E-Mail einen Link zum Zurücksetzen des Passworts senden lassen',
  'error.reset_not_mailable':
    'Dieses Konto hat keine bestätigte E-Mail-Adresse oder ist auf Single Sign-on angewiesen. Ein Eigentümer kann einen Link erstellen.',
  'email.offer':
    'E-Mail-Adresse hinzufügen, um Benachrichtigungen zu erhalten und ein vergessenes Passwort zurückzusetzen?',
  'email.invited.text': 'Wenn deine Einladung an diese Adresse ging, ist keine Bestätigung nötig.',
  'sso.reset':
    'Melde dich mit {provider} an, um dein Konto damit zu verknüpfen. Du wirst auf allen anderen Geräten abgemeldet.',
  'sso.reset_or_password':
    'Wähle ein neues Passwort oder melde dich stattdessen mit {provider} an. Du wirst auf allen anderen Geräten abgemeldet.',
  'sso.is_unlinked': 'Nicht verknüpft. Verknüpfe dein Konto, um dich mit {provider} anzumelden.',
  'sso.is_linked': 'Mit {provider} verknüpft.',
  'sso.is_only': 'Mit {provider} verknüpft. Nur so kannst du dich anmelden.',
  'sso.link': 'Verknüpfen',
  'sso.link.ask': 'Konto mit {provider} verknüpfen',
  'sso.link.text':
    'Als Nächstes meldest du dich bei {provider} an. Mit dieser Identität kannst du dich danach bei diesem Konto anmelden.',
  'sso.unlink': 'Verknüpfung aufheben',
  'sso.unlink.ask': 'Verknüpfung mit {provider} aufheben?',
  'sso.unlink.text': 'Du brauchst dann dein Passwort, um dich anzumelden.',
  'ldap.local': 'Stattdessen Holdfast-Passwort verwenden',
  'ldap.refused':
    'Benutzername oder Passwort ist falsch, oder du hast keinen Zugang zu diesem Chat. Warte nach 5 falschen Passwörtern 15 Minuten.',
  'ldap.link.text':
    'Gib deinen Benutzernamen und dein Passwort für {provider} ein. Danach kannst du dich damit anmelden.',
  'ldap.link.password': 'Dein Holdfast-Passwort',

  'approve.title': 'chatctl-Anmeldung genehmigen',
  'approve.sign_in': 'Melde dich an, um die chatctl-Anmeldung zu genehmigen.',
  'approve.text': 'Ein Programm bittet um vollen Zugriff auf dein Konto @{name}.',
  'approve.warning':
    'Fahre nur fort, wenn du „chatctl login --sso“ gerade selbst ausgeführt hast. Wenn dir jemand diesen Link oder einen Code geschickt hat, brich ab: Die Person wäre sonst mit deinem Konto angemeldet.',
  'approve.code': 'Prüfcode aus deinem Terminal',
  'approve.share':
    'Dem Programm auch bis zu 5 Minuten lang erlauben, mein Passwort oder meine Zwei-Faktor-Einstellungen zu ändern oder mein Konto zu löschen',
  'approve.act': 'Genehmigen',
  'approve.done': 'Genehmigt. Du kannst zu deinem Terminal zurückkehren.',

  'policy.sign_in': 'Anmeldung',
  'policy.require_second_factor': 'Zwei-Faktor-Authentifizierung verlangen',
  'policy.require_second_factor.text': 'Alle müssen sie einrichten, bevor sie den Chat nutzen können.',
  'policy.require_second_factor.ask': 'Zwei-Faktor-Authentifizierung verlangen?',
  'policy.require_second_factor.warning':
    'Alle, die sie nicht eingerichtet haben, werden jetzt abgemeldet und müssen sie bei der nächsten Anmeldung einrichten.',
  'policy.require_second_factor.act': 'Verlangen',
  'policy.password_login': 'Anmeldung mit Passwort erlauben',
  'policy.password_login.text':
    'Eigentümer können das immer, damit das Team auch bei einem Ausfall des Anbieters funktioniert. Das gilt auch für Gäste ohne verknüpftes Konto.',
  'policy.password_login.ask': 'Passwörter deaktivieren?',
  'policy.password_login.warning':
    'Mitglieder und Admins brauchen dann Single Sign-on. Wer sein Konto noch nicht verknüpft hat, braucht dafür einen Link zum Zurücksetzen des Passworts.',
  'policy.password_login.act': 'Deaktivieren',
  'policy.signup': 'Neue Konten über Single Sign-on',
  'policy.signup.text': 'Bestehende Konten werden nie anhand von Name oder E-Mail-Adresse zugeordnet.',
  'policy.signup.off': 'Nur mit Einladung',
  'policy.signup.everyone': 'Alle beim Anbieter',
  'policy.signup.group': 'Mitglieder einer Gruppe',
  'policy.group': 'Gruppe',
  'policy.group.text': 'Genau so, wie der Anbieter sie übermittelt. Gib bei LDAP „ldap“ ein.',
  'policy.no_provider':
    'Für Single Sign-on ergänzt der Betreiber des Servers einen Abschnitt [sso] oder [ldap] in node.toml.',
  'policy.notifications': 'Push-Benachrichtigungen',
  'policy.push': 'Push-Benachrichtigungen senden',
  'policy.push.text':
    'Sie laufen über den Push-Dienst des Browserherstellers. Er erfährt Gerät, Zeitpunkt und Größe, aber nicht den Inhalt.',
  'policy.push_text': 'Nachrichtentext mitsenden',
  'policy.push_text.text':
    'Er wird für das Gerät verschlüsselt, kann aber auf dem Sperrbildschirm erscheinen. Sonst werden nur Absender und Unterhaltung angezeigt.',

  'audit.drop_secrets': '{by} hat die mit einem alten Schlüssel gesicherten Zugangsdaten verworfen',
  'audit.remove_second_factor': '{by} hat die Zwei-Faktor-Authentifizierung für {user} entfernt',
  'audit.rescue': 'Jemand hat auf einem Server einen Notfall-Link für {user} erstellt',
  'audit.rescue_code': 'Ein Notfallcode hat die Zwei-Faktor-Authentifizierung für {user} entfernt',
  'audit.require_second_factor.on': '{by} hat die Zwei-Faktor-Authentifizierung vorgeschrieben',
  'audit.require_second_factor.off': '{by} hat die Zwei-Faktor-Authentifizierung freiwillig gemacht',
  'audit.password_login.on': '{by} hat die Anmeldung mit Passwort erlaubt',
  'audit.password_login.off': '{by} hat die Anmeldung mit Passwort auf Eigentümer beschränkt',
  'audit.sso_signup.on': '{by} hat neue Konten für alle beim Single-Sign-on-Anbieter erlaubt',
  'audit.sso_signup.group': '{by} hat neue Konten für eine Gruppe beim Single-Sign-on-Anbieter erlaubt',
  'audit.sso_signup.off': '{by} hat neue Konten über Single Sign-on auf Einladungen beschränkt',
  'audit.push.on': '{by} hat Push-Benachrichtigungen aktiviert',
  'audit.push.off': '{by} hat Push-Benachrichtigungen deaktiviert',
  'audit.push_text.on': '{by} hat Nachrichtentext in Push-Benachrichtigungen aktiviert',
  'audit.push_text.off': '{by} hat Nachrichtentext in Push-Benachrichtigungen deaktiviert',
  'sign.name_is_address': 'Gib deinen Benutzernamen ein, nicht deine E-Mail-Adresse.',
};
