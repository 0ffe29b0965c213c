# Ends the process before it looks up or connects to anything but ALLOWED_PORT on loopback. A proxy setting cannot do
# this, because slack_sdk would also use it for loopback.

import os
import sys


def guard(event, arguments):
    if event == "socket.getaddrinfo":
        address = arguments[:2]
    elif event == "socket.connect":
        address = arguments[1]
    else:
        return
    if address != ("127.0.0.1", int(os.environ["ALLOWED_PORT"])):
        os.write(2, f"guard: refused a connection to {address}\n".encode())
        os._exit(97)


sys.addaudithook(guard)
