// Push notifications and opening without a node, in English.

export const PUSH = {
  'push.title': 'Push notifications',
  'push.state.off': 'Get notified on this device even when Holdfast is closed.',
  'push.state.on': 'This device is notified even when Holdfast is closed.',
  'push.state.disabled': 'Push notifications are off for this team. Ask an owner to turn them on.',
  'push.state.disabled.owner': 'Push notifications are off for this team. You can turn them on under Team > Settings.',
  'push.state.blocked':
    'Notifications are blocked on this device. Allow them in your browser’s site settings, or in the system settings for an installed app, then reload.',
  'push.state.unsupported':
    'Push notifications are not available in this browser. They need HTTPS with a trusted certificate, and do not work in private windows.',
  'push.state.install': 'On iPhone and iPad, add Holdfast to your Home Screen first:',
  'push.install.share': 'Tap Share in the browser’s menu.',
  'push.install.add': 'Tap “Add to Home Screen”.',
  'push.install.open': 'Open Holdfast from the Home Screen, sign in, and return to this page.',
  'push.textless': 'Your team does not include message text in push notifications.',
  'push.on': 'Turn on for this device',
  'push.off': 'Turn off for this device',
  'push.unreachable':
    'The browser could not subscribe to its push service. Check your network connection, and that push messaging is on in the browser’s settings.',
  'push.devices': 'Your devices',
  'push.device.this': 'This device',
  'push.device.unknown': 'Unknown device',
  'push.device.added': 'Added {time}',
  'push.test': 'Send test',
  'push.test.sent': 'Test notification sent. If it does not appear, check the device’s notification settings.',
  'push.remove': 'Remove',
  'snapshot.title': 'Keep recent messages on this device',
  'snapshot.text':
    'The app then opens at once, also without a network. Anybody who uses this device can read them until you sign out.',
  'snapshot.forbidden': 'An owner has turned this off for the team, so nothing is kept.',
  'snapshot.banner': 'Not connected. Last updated {age}.',
  'snapshot.top': 'Only recent messages are kept on this device.',
  'snapshot.offline': 'This needs a connection.',
  'policy.devices': 'Devices',
  'policy.device_snapshots': 'Let members keep recent messages on their devices',
  'policy.device_snapshots.text':
    'Their app then opens without a network. A device that is switched off keeps its copy until the app next runs.',
  'audit.device_snapshots.on': '{by} allowed keeping messages on devices',
  'audit.device_snapshots.off': '{by} forbade keeping messages on devices',
  'offline.others':
    'You can also open another node directly, but your drafts and unsent messages stay at this address:',
  'offline.sign_in': 'The node at this address is down, but chat is up. Sign in to continue on another node.',
};
