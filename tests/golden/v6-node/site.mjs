// The web site whose links `make` posts. Every page has a title, a description and an image.

import { createServer } from "node:http";

const [host, port] = process.argv.slice(2);

createServer(({ url }, response) => {
  const isImage = url.endsWith(".gif");
  const properties = { site_name: "Wiki", description: `About ${url}`, image: `${url}.gif` };
  const tags = Object.entries(properties).map(([name, value]) => `<meta property="og:${name}" content="${value}">`);
  response.writeHead(200, { "Content-Type": isImage ? "image/gif" : "text/html" });
  response.end(isImage ? `GIF89a ${url}` : `<title>Page ${url}</title>${tags.join("")}`);
}).listen(Number(port), host);
