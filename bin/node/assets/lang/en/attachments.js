// Attachments, in English.

export const ATTACHMENTS = {
  'file.attach': 'Attach files',
  'file.tray': 'Attachments',
  'file.drop': 'Remove {name}',
  'file.going': '{n} % of {size}',
  'file.waits': 'Will be sent when the upload finishes.',
  'file.level': 'Attachments are unavailable until all nodes are upgraded.',
  'file.many': 'You can attach up to {n} files.',
  'file.open': 'Open {name}',
  'file.save': 'Download {name}',
  'file.gone': { one: 'This file has expired.', other: '{n} files have expired.' },
};
