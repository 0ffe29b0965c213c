// Reads the mails that the nodes have sent, through mailpit's HTTP API.

import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";

import { eventually } from "./wait.mjs";

export class Mailbox {
  /** @param {import("./director.mjs").Director} director */
  constructor(director) {
    this.director = director;
  }

  async #get(path) {
    const response = await fetch(`${this.director.settings.mailpit}/api/v1/${path}`);
    assert.equal(response.status, 200, path);
    return response.json();
  }

  /** The mails to an address so far, oldest first. */
  async all(address) {
    const { messages } = await this.#get("messages?limit=200");
    const found = messages.filter(({ To }) => To.some(({ Address }) => Address === address)).reverse();
    return Promise.all(found.map(({ ID }) => this.#get(`message/${ID}`)));
  }

  /** Waits for a mail whose text contains `part`. With `HOLDFAST_SCREENSHOTS=DIR`, it is added to `DIR/mails.txt`. */
  async receive(address, part) {
    const { Subject: subject, Text: text } = await eventually(`${address} gets a mail with "${part}"`, async () =>
      (await this.all(address)).find(({ Text }) => Text.includes(part)),
    );
    const directory = process.env.HOLDFAST_SCREENSHOTS;
    if (directory) appendFileSync(`${directory}/mails.txt`, `To: ${address}\nSubject: ${subject}\n\n${text}\n\n`);
    return { subject, text };
  }

  /** Waits for a mail with a link whose fragment begins with `start`. The link must lead to a node. */
  async link(address, start) {
    const mail = await this.receive(address, `/${start}`);
    const { origin, hash } = new URL(mail.text.split(/\s+/).find((word) => word.includes(`/${start}`)));
    const node = this.director.nodes.find(({ url }) => url === origin);
    assert.ok(node, `${origin} is a node`);
    return { ...mail, node: node.id, hash };
  }
}
