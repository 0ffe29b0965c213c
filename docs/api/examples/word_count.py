"""A bot that replies to each message exactly once, with its number of words.

Usage: HOLDFAST_TOKEN=... python3 word_count.py CURSOR_FILE URL...
"""

import asyncio, itertools, json, os, sys, uuid
from datetime import datetime
from http.client import HTTPException
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from websockets import ConnectionClosed, WebSocketException
from websockets.asyncio.client import connect

TOKEN, CURSOR, NODES = os.environ["HOLDFAST_TOKEN"], Path(sys.argv[1]), sys.argv[2:]


def reply(node: str, message: dict[str, Any]) -> None:
    # The request id comes from the message, so a repeated reply has no effect.
    ms = round(datetime.fromisoformat(message["time"]).timestamp() * 1e6) // 1000
    key = uuid.UUID(int=ms << 80 | 0x7000_8000 << 48 | int(message["id"]))
    text = f"Words: {len(message['text'].split())}"
    body = json.dumps({"to": message["conversation"], "text": text, "reply_to": message["id"]})
    headers = {"Authorization": f"Bearer {TOKEN}", "Idempotency-Key": str(key)}
    try:
        urlopen(Request(f"{node}/v1/messages", body.encode(), headers), timeout=10).close()
    except HTTPError as error:
        if error.code in (401, 408, 429) or error.code >= 500:
            raise
        # Final, such as request_id_conflict (answered before an edit) or request_id_expired.
        print(f"message {message['id']}: {error.read().decode()}", file=sys.stderr)


async def main() -> None:
    for node in itertools.cycle(NODES):  # After a failure, resume from the cursor on the next node.
        after = CURSOR.read_text() if CURSOR.exists() else None
        try:
            async with connect(f"ws{node[4:]}/v1/events", ping_interval=5, ping_timeout=5) as socket:
                await socket.send(json.dumps({"type": "hello", "token": TOKEN, "after": after}))
                while frame := json.loads(await socket.recv()):
                    if frame["type"] == "message" and frame["message"]["text"] is not None:
                        if not frame["message"].get("bot"):
                            await asyncio.to_thread(reply, node, frame["message"])
                    if frame["type"] in ("ready", "message"):
                        Path(f"{CURSOR}.new").write_text(frame["cursor"])
                        os.replace(f"{CURSOR}.new", CURSOR)
        except (OSError, HTTPException, WebSocketException) as error:
            print(f"{node}: {error}", file=sys.stderr)
            if isinstance(error, ConnectionClosed) and error.rcvd and error.rcvd.code in (1008, 4401):
                sys.exit(1)  # The token or the cursor is invalid.
        await asyncio.sleep(0.2)


asyncio.run(main())
