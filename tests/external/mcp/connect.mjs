// Connects the official TypeScript client to a node's `/mcp`. Browser scenarios can import it too.

const load = (name) =>
  import(`@modelcontextprotocol/sdk/client/${name}.js`).catch((cause) => {
    throw new Error("the MCP client is missing. To fix: npm ci --prefix tests/external/mcp", { cause });
  });
const { Client } = await load("index");
const { StreamableHTTPClientTransport } = await load("streamableHttp");

/**
 * Returns the SDK's `client`, which the caller closes, and `call`, which returns a tool's structured result. A tool's
 * error is thrown with its `code`, and an HTTP error with its status as `code`. No other URL is ever requested.
 * @param {string} url
 * @param {string} token
 */
export async function connectAssistant(url, token) {
  const onlyUrl = (target, options) => {
    if (new URL(target).href !== new URL(url).href) throw new Error(`refused a request to ${target}`);
    return fetch(target, { ...options, redirect: "error" });
  };
  const requestInit = { headers: { Authorization: `Bearer ${token}` } };
  const client = new Client({ name: "holdfast-tests", version: "1" });
  await client.connect(new StreamableHTTPClientTransport(new URL(url), { requestInit, fetch: onlyUrl }));
  const call = async (name, args = {}) => {
    const { isError, structuredContent } = await client.callTool({ name, arguments: args });
    if (isError) throw Object.assign(new Error(), structuredContent.error);
    return structuredContent;
  };
  return { client, call };
}
