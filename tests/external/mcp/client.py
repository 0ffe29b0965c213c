# Calls every tool with the Python client, in both generations of the protocol: `python3 client.py URL TOKEN`.

import asyncio
import json
import ssl
import sys

import httpx2
from mcp import Client
from mcp.client.streamable_http import streamable_http_client


async def check(url, token, mode, version):
    headers = {"Authorization": f"Bearer {token}"}
    http = httpx2.AsyncClient(headers=headers, verify=ssl.create_default_context(), trust_env=False, timeout=60)
    async with http, Client(streamable_http_client(url, http_client=http), mode=mode) as client:

        async def call(name, **arguments):
            result = await client.call_tool(name, arguments)
            assert json.loads(result.content[0].text) == result.structured_content
            assert result.is_error == ("error" in result.structured_content)
            return result.structured_content

        assert client.protocol_version == version, client.protocol_version
        tools = (await client.list_tools()).tools
        assert [tool.name for tool in tools if not tool.annotations.read_only_hint] == ["post_message"]
        message = (await call("post_message", conversation="#ops", text=f"grüße {mode}"))["message"]
        assert (await call("read_messages", conversation="#ops", limit=1))["messages"] == [message]
        assert (await call("search_messages", query=mode))["messages"] == [message]
        assert (await call("list_conversations"))["conversations"][0]["conversation"] == "#ops"
        assert (await call("find_people", query="own"))["people"] == [{"name": "owner"}]
        assert (await call("read_messages", conversation="#missing"))["error"]["code"] == "no_such_channel"


for generation in [("auto", "2026-07-28"), ("legacy", "2025-11-25")]:
    asyncio.run(check(*sys.argv[1:], *generation))
