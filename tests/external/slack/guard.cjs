// Ends the process before it connects to anything but ALLOWED_PORT on loopback. Slack's libraries ignore proxy settings.

const { writeSync } = require('node:fs');
const { Socket } = require('node:net');

const connect = Socket.prototype.connect;
Socket.prototype.connect = function (...args) {
  // `net.connect` passes its arguments as one array.
  const { host, port } = args.flat()[0];
  if (host !== '127.0.0.1' || String(port) !== process.env.ALLOWED_PORT) {
    writeSync(2, `guard: refused a connection to ${host}:${port}\n`);
    process.exit(97);
  }
  return connect.apply(this, args);
};
