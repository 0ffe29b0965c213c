#!/bin/sh
# Starts the Firefox on PATH, and has the kernel kill it when its parent dies. Unlike Chromium, Firefox is driven
# over a socket instead of a pipe, so it would outlive a script that is killed.
set -eu
firefox=$(command -v firefox-esr || command -v firefox)
exec setpriv --pdeathsig KILL "$firefox" "$@"
