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
  'file.folder': 'Folders cannot be uploaded. Attach the files inside, or a ZIP archive.',
  'viewer.previous': 'Previous image',
  'viewer.next': 'Next image',
  'viewer.position': '{n} of {count}',
  'viewer.in': 'Zoom in',
  'viewer.out': 'Zoom out',
  'viewer.fit': 'Fit to window',
  'viewer.percent': '{n}%',
  'viewer.save': 'Download',
  'viewer.broken': 'This image cannot be displayed. You can still download it.',
};
