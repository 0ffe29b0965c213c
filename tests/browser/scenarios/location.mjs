// Photos with a GPS position are uploaded as attachments, as an avatar and as a custom emoji.

import assert from "node:assert/strict";

import { image, locationTraces } from "../stage/images.mjs";
import { eventually } from "../stage/wait.mjs";

/** Browsers give HEIC files no image type. */
const TYPES = {
  jpg: "image/jpeg",
  png: "image/png",
  webp: "image/webp",
  avif: "image/avif",
  heic: "application/octet-stream",
};

const photo = (extension) => ({
  name: `gps.${extension}`,
  mimeType: TYPES[extension],
  buffer: image(`gps.${extension}`),
});

export async function play(stage) {
  const ann = await stage.person(1);
  await ann.signUp("ann", stage.director.password, stage.director.ownerToken);
  await ann.createChannel("plans");
  const ben = await stage.account("ben").register();
  const download = async (path) => {
    const bytes = await ben.bytes(path);
    assert.deepEqual(locationTraces(bytes), [], path);
    return bytes;
  };

  const photos = Object.keys(TYPES).map(photo);
  await ann.at("attach-input").setInputFiles(photos);
  await ann.page
    .locator('[data-testid="upload"][data-state="done"]')
    .nth(photos.length - 1)
    .waitFor();
  await ann.say("Holiday");
  await ann.seesSent("Holiday");
  const [{ files }] = await ben.history("#plans");
  assert.equal(files.length, photos.length);
  for (const [index, { id, name, preview }] of files.entries()) {
    const bytes = await download(`/v1/files/${id}`);
    if (name === "gps.heic") continue;
    await download(preview);
    assert.deepEqual(await render(ann, bytes), await render(ann, photos[index].buffer), `${name} looks the same`);
  }
  assert.deepEqual([files[0].width, files[0].height], [32, 64], "the JPEG is rotated");

  // A small image is not re-encoded as an emoji.
  await ann.at("write-emoji").click();
  await ann.at("emoji-add").click();
  await ann.at("emoji-file").setInputFiles(photo("jpg"));
  await ann.at("emoji-submit").click();
  await ann.at("emoji-row").waitFor();
  const { items } = await ben.must("GET", "/v1/emoji");
  assert.equal((await render(ann, await download(`/v1/files/${items[0].file}`))).height, 64);
  await ann.page.keyboard.press("Escape");

  // Nor is a small square one as an avatar.
  await ann.at("me").click();
  await ann.at("picture-file").setInputFiles({ ...photo("jpg"), buffer: image("square.jpg") });
  const avatar = await eventually("the avatar is set", async () => {
    const users = await ben.must("GET", "/v1/users");
    return users.items.find(({ name }) => name === "ann").picture;
  });
  await download(avatar);
}

/** Decodes an image in the browser, and returns its size and pixels as they are displayed. */
function render({ page }, bytes) {
  return page.evaluate(
    async (numbers) => {
      const bitmap = await createImageBitmap(new Blob([Uint8Array.from(numbers)]));
      const { width, height } = bitmap;
      const context = new OffscreenCanvas(width, height).getContext("2d");
      context.drawImage(bitmap, 0, 0);
      return { width, height, pixels: context.getImageData(0, 0, width, height).data.join() };
    },
    [...bytes],
  );
}
