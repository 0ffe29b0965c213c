// Removal of location data from images: every format, and damaged files.

import assert from "node:assert/strict";
import { test } from "node:test";

import { withoutLocation } from "../../../bin/node/assets/attachments/location.js";
import { image, locationTraces } from "../stage/images.mjs";

const FORMATS = ["jpg", "png", "webp", "heic", "avif", "tif"];
/** The Exif entry for "rotate 90 degrees clockwise", in both byte orders. */
const ORIENTATION = ["011200030000000100060000", "120103000100000006000000"].map((hex) => Buffer.from(hex, "hex"));

async function strip(bytes) {
  return Buffer.from(await (await withoutLocation(new Blob([bytes]))).arrayBuffer());
}

for (const format of FORMATS) {
  test(`${format}: the location is removed and the orientation stays`, async () => {
    const original = image(`gps.${format}`);
    assert.deepEqual(locationTraces(original), ["city", "xmp", "exif"]);
    const stripped = await strip(original);
    assert.deepEqual(locationTraces(stripped), []);
    assert.ok(ORIENTATION.some((entry) => stripped.includes(entry)));
    assert.deepEqual(await strip(stripped), stripped, "a second pass changes nothing");
  });

  test(`${format}: a damaged file is cleaned or rejected`, async () => {
    const original = image(`gps.${format}`);
    const rejectsCleanly = (error) => assert.ok(error instanceof RangeError, error);
    for (let at = 0; at < Math.min(original.length, 600); at += 1) {
      await strip(original.subarray(0, at)).catch(rejectsCleanly);
      await strip(Buffer.from(original).fill(0xff, at, at + 1)).catch(rejectsCleanly);
    }
  });
}

test("little-endian Exif keeps its orientation", async () => {
  assert.deepEqual(locationTraces(image("exif-only.jpg")), ["city", "exif"]);
  assert.deepEqual(await strip(image("exif-only.jpg")), await strip(image("gps.jpg")));
});

test("the image data of a JPEG is untouched", async () => {
  assert.deepEqual(await strip(image("plain.jpg")), image("plain.jpg"));
  assert.deepEqual(await strip(image("xmp-only.jpg")), image("plain.jpg"));
});

test("an appended image or video is removed", async () => {
  for (const format of ["jpg", "png", "webp"]) {
    const original = image(`gps.${format}`);
    assert.deepEqual(await strip(Buffer.concat([original, image("gps.jpg")])), await strip(original), format);
  }
  const video = Buffer.from("\0\0\0\x13mpvdSecretville", "latin1");
  assert.deepEqual(locationTraces(await strip(Buffer.concat([image("gps.heic"), video]))), []);
});

test("other files are returned as they are", async () => {
  for (const content of ["", "Secretville", "\0\0\0\x10ftypmp42\0\0\0\0", "RIFF\0\0\0\0WAVE"]) {
    const blob = new Blob([content], { type: "image/jpeg" });
    assert.equal(await withoutLocation(blob), blob);
  }
});
