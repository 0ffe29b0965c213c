// Attachments: the height of inline images, the image viewer, long file names and dropped folders.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";

import { upload } from "../stage/upload.mjs";
import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

const IMAGES = new URL("../images/", import.meta.url);
const LONG_NAME = `${"quarterly report ".repeat(11)}final.png`;

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  const api = await stage.account("ann").register();
  await ben.must("POST", "/v1/channels", { name: "photos", private: true });
  await ben.must("POST", "/v1/channels/photos/invites", { user: api.name });
  const ann = await stage.person(1);
  await ann.signIn("ann", password);
  await ann.open("#photos");
  const send = async (text, bytes, metadata) =>
    ben.send("#photos", text, {
      files: [await upload(ben, bytes, { filename: text, filetype: "image/png", ...metadata })],
    });
  const [tall, wide] = [await draw(ann, 4, 2000, "image/png"), await draw(ann, 2400, 1200, "image/png")];
  await send("tall", tall, { width: 4, height: 2000 });
  await send("no dimensions", tall);
  await send("rotated", rotated(await draw(ann, 2000, 100, "image/jpeg")), {
    filetype: "image/jpeg",
    width: 2000,
    height: 100,
  });
  const last = await send("wide", wide, { filename: LONG_NAME, width: 2400, height: 1200 });
  await limitsInlineHeight(ann);
  await zoomsAndPans(ann);
  await stepsAndDownloads(ann, wide);
  await respondsToTouch(stage);
  await ben.must("DELETE", `/v1/messages/${last.id}`);
  await ann.at("picture-dialog").waitFor({ state: "detached" });
  await shortensNames(ann);
  await refusesAFolder(ann);
  await ann.message("tall").getByTestId("picture").click();
  await shows(ann, 4);
  stage.mayBeRefused(404);
  await ben.must("DELETE", "/v1/channels/photos/members/ann");
  await ann.at("picture-dialog").waitFor({ state: "detached" });
}

async function draw(person, width, height, type) {
  const url = await person.page.evaluate(
    ([width, height, type]) => {
      const canvas = Object.assign(document.createElement("canvas"), { width, height });
      canvas.getContext("2d").fillRect(0, 0, width, height);
      return canvas.toDataURL(type);
    },
    [width, height, type],
  );
  return Buffer.from(url.split(",")[1], "base64");
}

/** Inserts an Exif segment whose only tag is orientation 6, a quarter turn. */
function rotated(jpeg) {
  const exif = Buffer.from("ffe100224578696600004d4d002a00000008000101120003000000010006000000000000", "hex");
  return Buffer.concat([jpeg.subarray(0, 2), exif, jpeg.subarray(2)]);
}

const image = (person) => person.at("picture-dialog").locator("img");
const shows = (person, width) =>
  eventually(`an image ${width} px wide is shown`, () =>
    image(person).evaluate((one, width) => one.naturalWidth === width, width),
  );
const widthOf = async (person) => Math.round((await image(person).boundingBox()).width);

async function limitsInlineHeight(ann) {
  for (const text of ["tall", "no dimensions", "rotated"]) {
    const picture = ann.message(text).getByTestId("picture");
    await picture.scrollIntoViewIfNeeded();
    await eventually(`${text} has loaded upright`, () =>
      picture.locator("img").evaluate((one) => one.naturalHeight === 2000),
    );
    const { height } = await picture.boundingBox();
    assert.ok(height <= 300, `${text}: ${height} px`);
  }
}

async function zoomsAndPans(ann) {
  const { keyboard, mouse } = ann.page;
  await ann.message("wide").getByTestId("picture").click();
  await shows(ann, 2400);
  assert.deepEqual(await violations(ann, "the image viewer"), []);
  await showsExtension(ann.at("picture-dialog"));
  const fitted = await widthOf(ann);
  assert.ok(fitted <= ann.page.viewportSize().width);
  const ways = [
    [() => ann.at("zoom-in").click(), () => ann.at("zoom-out").click()],
    [() => keyboard.press("+"), () => keyboard.press("-")],
    [() => mouse.move(600, 400).then(() => mouse.wheel(0, -200)), () => keyboard.press("0")],
    [() => mouse.dblclick(600, 400), () => ann.at("zoom-reset").click()],
  ];
  for (const [zoomIn, zoomOut] of ways) {
    await zoomIn();
    await eventually(`${zoomIn} enlarges the image`, async () => (await widthOf(ann)) > fitted);
    await zoomOut();
    assert.equal(await widthOf(ann), fitted);
  }
  await keyboard.press("+");
  const left = async () => Math.round((await image(ann).boundingBox()).x);
  const before = await left();
  await mouse.move(600, 400);
  await mouse.down();
  await mouse.move(700, 400);
  await mouse.up();
  assert.equal(await left(), before + 100);
  await keyboard.press("ArrowRight");
  assert.ok((await left()) < before + 100, "arrow keys pan a zoomed image");
  await keyboard.press("0");
}

async function stepsAndDownloads(ann, wide) {
  await ann.page.keyboard.press("ArrowLeft");
  await shows(ann, 100);
  await ann.at("viewer-details").getByText("3 of 4").waitFor();
  await ann.at("viewer-next").click();
  await shows(ann, 2400);
  const [download] = await Promise.all([ann.page.waitForEvent("download"), ann.at("save-picture").click()]);
  assert.deepEqual(await readFile(await download.path()), wide);
  await ann.page.keyboard.press("Escape");
  await ann.at("picture-dialog").waitFor({ state: "detached" });
  // The focus is back on the image.
  await ann.page.keyboard.press("Enter");
  await shows(ann, 2400);
}

async function respondsToTouch(stage) {
  const phone = await stage.person(1, { phone: true, dark: true });
  await phone.signIn("ann", stage.director.password);
  await phone.open("#photos");
  await phone.message("wide").getByTestId("picture").tap();
  await shows(phone, 2400);
  assert.deepEqual(await violations(phone, "the image viewer on a phone"), []);
  const session = await phone.page.context().newCDPSession(phone.page);
  const gesture = async (from, to) => {
    const points = (xs) => xs.map((x, id) => ({ x, y: 400, id }));
    await session.send("Input.dispatchTouchEvent", { type: "touchStart", touchPoints: points(from) });
    await session.send("Input.dispatchTouchEvent", { type: "touchMove", touchPoints: points(to) });
    await session.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
  };
  await gesture([150, 250], [100, 300]);
  await eventually(
    "a pinch doubles the size",
    async () => (await widthOf(phone)) === 2 * phone.page.viewportSize().width,
  );
  await phone.at("zoom-reset").tap();
  await gesture([100], [300]);
  await shows(phone, 100);
  await phone.page.context().close();
}

/** The name within `container` is too long for it, and its end is visible all the same. */
async function showsExtension(container) {
  const name = container.getByTitle(LONG_NAME, { exact: true });
  const [outer, ending] = [await container.boundingBox(), await name.getByText(".png").boundingBox()];
  assert.ok(
    await name.locator("bdi").evaluate((start) => start.scrollWidth > start.clientWidth),
    "the name is shortened",
  );
  assert.ok(ending.width > 0 && ending.x + ending.width <= outer.x + outer.width, "the extension is visible");
}

async function shortensNames(ann) {
  await ann
    .at("attach-input")
    .setInputFiles({ name: LONG_NAME, mimeType: "application/octet-stream", buffer: Buffer.from("data") });
  await showsExtension(ann.at("upload"));
  await ann.say("long name");
  await ann.seesSent("long name");
  await showsExtension(ann.at("file"));
}

async function refusesAFolder(ann) {
  const { x, y } = await ann.at("composer").boundingBox();
  const data = {
    items: [],
    files: [IMAGES, new URL("plain.jpg", IMAGES)].map((url) => fileURLToPath(url)),
    dragOperationsMask: 1,
  };
  const session = await ann.page.context().newCDPSession(ann.page);
  for (const type of ["dragEnter", "dragOver", "drop"])
    await session.send("Input.dispatchDragEvent", { type, x: x + 20, y: y + 10, data });
  await ann.page.getByText("Folders cannot be uploaded").waitFor();
  assert.match(await ann.at("upload").textContent(), /plain\.jpg/, "only the file beside it is attached");
}
