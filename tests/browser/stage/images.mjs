// The test images of `tests/browser/images`, and a search for the location data in them.

import { readFileSync } from "node:fs";

/** The seconds of the latitude that `images/make` writes, as the numerator of an Exif rational. */
const LATITUDE_SECONDS = 56_878;

export function image(name) {
  return readFileSync(new URL(`../images/${name}`, import.meta.url));
}

/** Returns the names of the traces of a location that these bytes contain. */
export function locationTraces(bytes) {
  const big_endian = Buffer.alloc(4);
  big_endian.writeUInt32BE(LATITUDE_SECONDS);
  const traces = { city: ["Secretville"], xmp: ["GPSLatitude"], exif: [big_endian, Buffer.from(big_endian).reverse()] };
  return Object.keys(traces).filter((name) => traces[name].some((trace) => bytes.includes(trace)));
}
