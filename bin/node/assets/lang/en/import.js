// Imported messages, claim links and exports.

export const IMPORT = {
  'import.tag': 'Imported',
  'import.tag.source': 'from another chat service',
  'import.end': 'End of the imported history',
  'import.end.text':
    'A team owner imported the messages above from another chat service. Their authors and times come from that service’s export.',
  'import.explanation':
    'A team owner imported this message from another chat service. Its author and time come from that service’s export.',
  'ticket.claim': 'Your account and messages have moved here. Choose a password to claim your account.',
  'claim.sso': 'Your account and messages have moved here. Sign in with {provider} to claim your account.',
  'claim.sso_or_password':
    'Your account and messages have moved here. To claim your account, sign in with {provider} or choose a password.',
  'claim.submit': 'Claim account',
  'claim.sign_in': 'Already claimed? Sign in',
  'claim.void':
    'This link no longer works. If you have already claimed your account, sign in. Otherwise, ask a team owner for a new link.',
  'claim.done': 'Your account is ready',
  'claim.done.text': 'Next time, sign in with your password and this username:',
  'claim.done.act': 'Continue',
  'claim.unclaimed': 'not claimed yet',
  'claim.link': 'Claim link',
  'claim.link.ask': 'Create a claim link for {name}?',
  'claim.link.text':
    'You will get a single-use link that expires in 30 days and replaces any earlier one. Share it only with this person: anyone who has it can take over the account and read its messages.',
  'claim.link.act': 'Create link',
  'claim.link.none': '{name} has already claimed the account, or is suspended.',
  'export.title': 'Your data',
  'export.text':
    'Download a zip with your profile, your direct messages and private channels, your own messages in public channels, and their files.',
  'export.start': 'Export my data',
  'export.running': 'Exporting. Keep this tab open until the file is saved.',
  'export.done': 'Export complete ({size}).',
  'export.refused': 'The export could not start. {why}',
  'export.one_at_a_time': 'You can run one export at a time. Wait a moment and try again.',
  'export.interrupted':
    'The export was interrupted, and nothing was saved. Check your connection and free disk space, then try again.',
  'audit.import_begun': '{by} started an import',
  'audit.import_resumed': '{by} resumed an import',
  'audit.import_finished': '{by} finished an import',
  'audit.import_abandoned': '{by} abandoned an import',
  'audit.claim_links_issued': { one: '{by} created {n} claim link', other: '{by} created {n} claim links' },
  'audit.exported': '{by} exported the public channels and their own conversations',
  'audit.exported_private': '{by} exported all conversations, including other people’s private ones',
};
