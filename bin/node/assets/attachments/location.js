// Removes location data from an image before it is uploaded, without re-encoding it.
//
// A position can be in Exif's GPS directory, in a maker note, in XMP, IPTC or C2PA metadata, and in a video or second
// image appended to the file. All of these are removed. The pixels, the color profile and the orientation stay.

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */

const TAG_ORIENTATION = 0x0112;
const TAG_GPS = 0x8825;
/** Other TIFF tags that can hold a location: XMP, IPTC, C2PA. */
const TIFF_METADATA_TAGS = [0x02bc, 0x83bb, 0xcd41];
/** Bytes of one value, by TIFF field type. */
const TIFF_TYPE_BYTES = [0, 1, 1, 2, 4, 8, 1, 1, 2, 4, 8, 4, 8, 4];
const EXIF_PREFIX = 'Exif\0\0';
/** Keywords of the PNG text chunks that hold metadata. Others stay: diagram editors keep their documents there. */
const PNG_METADATA_KEYWORD = /xmp|exif|iptc|8bim|app1|gps|location/i;
const HEIF_BRAND = /hei[cxms]|hev[cxms]|mif1|msf1|avi[fs]/;
/** Top-level HEIF boxes with a motion photo's video, Samsung's trailer, or XMP or C2PA metadata. */
const HEIF_METADATA_BOXES = ['mpvd', 'sefd', 'uuid'];
const EMPTY_XMP = '<x:xmpmeta xmlns:x="adobe:ns:meta/"/>';
/** Enough bytes to recognize a format, with the compatible brands of HEIF. */
const SIGNATURE_BYTES = 32;

/**
 * Returns the image without location data. A file of any other format is returned as it is.
 * The format is detected from the content, because browsers give HEIC files no type. Rejects with a RangeError if
 * a HEIF or TIFF image cannot be parsed. The error has no message, so that the UI shows a translated one.
 * @param {Blob} blob
 * @returns {Promise<Blob>}
 */
export async function withoutLocation(blob) {
  const strip = stripperFor(new Uint8Array(await blob.slice(0, SIGNATURE_BYTES).arrayBuffer()));
  if (!strip) return blob;
  return new Blob(strip(new Uint8Array(await blob.arrayBuffer())), { type: blob.type });
}

/**
 * @param {Bytes} start the first bytes of a file
 * @returns {((bytes: Bytes) => Bytes[]) | null} a function that returns the parts of the cleaned file
 */
function stripperFor(start) {
  const signature = text(start, 0, start.length);
  if (signature.startsWith('\xff\xd8\xff')) return stripJpeg;
  if (signature.startsWith('\x89PNG\r\n\x1a\n')) return stripPng;
  if (signature.startsWith('RIFF') && signature.startsWith('WEBP', 8)) return stripWebp;
  if (signature.startsWith('ftyp', 4) && HEIF_BRAND.test(signature)) return stripHeif;
  if (signature.startsWith('II*\0') || signature.startsWith('MM\0*')) return stripTiff;
  return null;
}

// ---- Exif and TIFF -------------------------------------------------------------------------------

/**
 * Returns an Exif block with only the orientation of the given one, or null if the image is upright.
 * @param {Bytes} exif a TIFF structure, with or without the `Exif` prefix
 * @returns {Bytes | null} a TIFF structure without the prefix
 */
function orientationOnly(exif) {
  const tiff = text(exif, 0, 6) === EXIF_PREFIX ? exif.subarray(6) : exif;
  let orientation = 1;
  try {
    const reader = new Tiff(tiff);
    const entry = reader.entries(reader.u32(4)).find((at) => reader.u16(at) === TAG_ORIENTATION);
    if (entry !== undefined) orientation = reader.u16(entry + 8);
  } catch (error) {
    // Viewers find no orientation in truncated Exif either.
    if (!(error instanceof RangeError)) throw error;
  }
  if (orientation < 2 || orientation > 8) return null;
  // The header, then one directory with a single SHORT entry and no successor.
  return bytesOf(`MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0${String.fromCharCode(orientation)}\0\0\0\0\0\0`);
}

/** A TIFF structure in either byte order. Reading past its end throws a RangeError. */
class Tiff {
  /** @param {Bytes} bytes */
  constructor(bytes) {
    this.bytes = bytes;
    this.view = viewOf(bytes);
    this.is_little_endian = text(bytes, 0, 2) === 'II';
  }

  /** @param {number} at */
  u16(at) {
    return this.view.getUint16(at, this.is_little_endian);
  }

  /** @param {number} at */
  u32(at) {
    return this.view.getUint32(at, this.is_little_endian);
  }

  /**
   * The offsets of the 12-byte entries of a directory.
   * @param {number} directory
   */
  entries(directory) {
    return Array.from({ length: this.u16(directory) }, (_, index) => directory + 2 + 12 * index);
  }

  /**
   * Overwrites the value of an entry with zeros.
   * @param {number} entry
   */
  clearValue(entry) {
    const size = (TIFF_TYPE_BYTES[this.u16(entry + 2)] ?? 1) * this.u32(entry + 4);
    const start = size > 4 ? this.u32(entry + 8) : entry + 8;
    this.bytes.fill(0, start, start + size);
  }

  /**
   * Overwrites a directory and its values with zeros, which leaves a valid empty directory.
   * @param {number} directory
   */
  clearDirectory(directory) {
    const entries = this.entries(directory);
    for (const entry of entries) this.clearValue(entry);
    this.bytes.fill(0, directory, directory + 2 + 12 * entries.length);
  }
}

/**
 * TIFF, and the camera raw formats that are based on it. Offsets are absolute, so metadata is cleared in place. The
 * Exif directory and its maker note stay, because raw converters need them.
 * @param {Bytes} bytes
 */
function stripTiff(bytes) {
  const tiff = new Tiff(bytes);
  const visited = new Set([0]);
  for (let directory = tiff.u32(4); !visited.has(directory);) {
    visited.add(directory);
    const entries = tiff.entries(directory);
    for (const entry of entries) {
      const tag = tiff.u16(entry);
      if (tag === TAG_GPS) tiff.clearDirectory(tiff.u32(entry + 8));
      else if (TIFF_METADATA_TAGS.includes(tag)) tiff.clearValue(entry);
    }
    directory = tiff.u32(directory + 2 + 12 * entries.length);
  }
  return [bytes];
}

// ---- JPEG ----------------------------------------------------------------------------------------

/**
 * Drops comments and all application segments but JFIF, the color profile and Adobe's color transform, and whatever
 * follows the end of the image.
 * @param {Bytes} bytes
 */
function stripJpeg(bytes) {
  const parts = [];
  let kept_from = 0;
  let end = bytes.length;
  for (let at = bytes.indexOf(0xff, 2); at >= 0; at = bytes.indexOf(0xff, at)) {
    const marker = bytes[at + 1];
    if (marker === 0xd9) {
      end = at + 2;
      break;
    }
    // Stuffed zeros, restart markers and fill bytes have no length field.
    if (marker < 0xc0 || marker === 0xff || (marker >= 0xd0 && marker <= 0xd8)) {
      at += 1;
      continue;
    }
    if (at + 4 > bytes.length) break;
    const next = at + 2 + ((bytes[at + 2] << 8) | bytes[at + 3]);
    const payload = bytes.subarray(at + 4, next);
    if (isJpegMetadata(marker, payload)) {
      parts.push(bytes.subarray(kept_from, at));
      kept_from = next;
      const exif = marker === 0xe1 && text(payload, 0, 5) === 'Exif\0' && orientationOnly(payload.subarray(6));
      if (exif) parts.push(Uint8Array.of(0xff, 0xe1, 0, 8 + exif.length), bytesOf(EXIF_PREFIX), exif);
    }
    at = next;
  }
  return [...parts, bytes.subarray(kept_from, end)];
}

/**
 * @param {number} marker
 * @param {Bytes} payload
 */
function isJpegMetadata(marker, payload) {
  if (marker === 0xe0) return text(payload, 0, 5) !== 'JFIF\0';
  if (marker === 0xe2) return text(payload, 0, 12) !== 'ICC_PROFILE\0';
  return marker === 0xfe || (marker > 0xe0 && marker <= 0xef && marker !== 0xee);
}

// ---- PNG -----------------------------------------------------------------------------------------

/** @param {Bytes} bytes */
function stripPng(bytes) {
  const parts = [bytes.subarray(0, 8)];
  for (let at = 8; at + 8 <= bytes.length;) {
    const type = text(bytes, at + 4, 4);
    const chunk = bytes.subarray(at, at + 12 + viewOf(bytes).getUint32(at));
    const keyword = /^(tEXt|zTXt|iTXt)$/.test(type) ? text(chunk, 8, 80).split('\0')[0] : '';
    if (type === 'eXIf') {
      const exif = orientationOnly(chunk.subarray(8));
      if (exif) parts.push(pngChunk(type, exif));
    } else if (!/^(exIf|zxIf|caBX)$/.test(type) && !PNG_METADATA_KEYWORD.test(keyword)) {
      parts.push(chunk);
    }
    if (type === 'IEND') break;
    at += chunk.length;
  }
  return parts;
}

/**
 * @param {string} type
 * @param {Bytes} data
 */
function pngChunk(type, data) {
  const chunk = new Uint8Array(12 + data.length);
  chunk.set(bytesOf(type), 4);
  chunk.set(data, 8);
  viewOf(chunk).setUint32(0, data.length);
  viewOf(chunk).setUint32(8 + data.length, crc32(chunk.subarray(4, -4)));
  return chunk;
}

/** @param {Bytes} bytes */
function crc32(bytes) {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  return ~crc >>> 0;
}

// ---- WebP ----------------------------------------------------------------------------------------

/** @param {Bytes} bytes */
function stripWebp(bytes) {
  const [HAS_EXIF, HAS_XMP] = [0x08, 0x04];
  const view = viewOf(bytes);
  const end = Math.min(bytes.length, 8 + view.getUint32(4, true));
  const parts = [bytes.subarray(0, 12)];
  let has_exif = false;
  for (let at = 12; at + 8 <= end;) {
    const type = text(bytes, at, 4);
    const size = view.getUint32(at + 4, true);
    const chunk = bytes.subarray(at, at + 8 + size + (size % 2));
    const exif = type === 'EXIF' && orientationOnly(chunk.subarray(8));
    if (exif) parts.push(bytesOf(type), Uint8Array.of(exif.length, 0, 0, 0), exif);
    else if (!['EXIF', 'XMP ', 'C2PA'].includes(type)) parts.push(chunk);
    has_exif ||= Boolean(exif);
    at += chunk.length;
  }
  if (text(bytes, 12, 4) === 'VP8X') bytes[20] &= ~(HAS_XMP | (has_exif ? 0 : HAS_EXIF));
  view.setUint32(
    4,
    parts.reduce((sum, part) => sum + part.length, -8),
    true,
  );
  return parts;
}

// ---- HEIC and AVIF -------------------------------------------------------------------------------

/**
 * Items are addressed by file offset, so metadata is overwritten in place.
 * @param {Bytes} bytes
 */
function stripHeif(bytes) {
  for (const { type, start, body } of boxes(bytes)) {
    if (type === 'meta') clearHeifItems(bytes, body.subarray(4));
    if (HEIF_METADATA_BOXES.includes(type)) {
      bytes.set(bytesOf('free'), start + 4);
      body.fill(0);
    }
  }
  return [bytes];
}

/**
 * The ISO base media boxes in a file or container box.
 * @param {Bytes} bytes
 */
function boxes(bytes) {
  const found = [];
  for (let start = 0; start + 8 <= bytes.length;) {
    const fields = new Fields(bytes.subarray(start));
    const [short_size, type] = [fields.number(4), fields.text(4)];
    const size = short_size === 1 ? fields.number(8) : short_size || bytes.length - start;
    if (size < fields.at) throw new RangeError();
    found.push({ type, start, body: bytes.subarray(start + fields.at, start + size) });
    start += size;
  }
  return found;
}

/**
 * @param {Bytes} file
 * @param {Bytes} meta the boxes inside `meta`
 */
function clearHeifItems(file, meta) {
  const children = new Map(boxes(meta).map(({ type, body }) => [type, body]));
  const [info, locations] = [children.get('iinf'), children.get('iloc')];
  if (!info || !locations) return;
  const types = heifItemTypes(info);
  for (const { id, method, extents } of heifItemLocations(locations)) {
    const type = types.get(id);
    if (!type) continue;
    const source = [file, children.get('idat')][method];
    if (!source) throw new RangeError();
    const parts = extents.map(({ offset, length }) => source.subarray(offset, length ? offset + length : undefined));
    let replacement = bytesOf(EMPTY_XMP);
    if (type === 'Exif') {
      // The item starts with the offset of the TIFF header.
      const exif = orientationOnly(parts[0].subarray(4 + viewOf(parts[0]).getUint32(0)));
      replacement = Uint8Array.of(0, 0, 0, 0, ...(exif ?? bytesOf('MM\0*\0\0\0\x08')));
    }
    for (const part of parts) {
      part.fill(type === 'Exif' ? 0 : 0x20).set(replacement.subarray(0, part.length));
      replacement = replacement.subarray(part.length);
    }
  }
}

/**
 * The type of each metadata item, by id.
 * @param {Bytes} iinf
 */
function heifItemTypes(iinf) {
  /** @type {Map<number, 'Exif' | 'XMP'>} */
  const types = new Map();
  for (const { body } of boxes(iinf.subarray(iinf[0] === 0 ? 6 : 8))) {
    const fields = new Fields(body);
    const version = fields.version();
    const id = fields.number(version < 3 ? 2 : 4);
    fields.number(2); // The protection index.
    // The item type from version 2 on, then the name and the MIME type.
    const description = text(body, fields.at, 256);
    if (description.startsWith('Exif')) types.set(id, 'Exif');
    else if (description.includes('application/rdf+xml')) types.set(id, 'XMP');
  }
  return types;
}

/**
 * The byte ranges of each item. Construction method 0 counts from the start of the file, 1 from the `idat` box.
 * @param {Bytes} iloc
 */
function heifItemLocations(iloc) {
  const fields = new Fields(iloc);
  const version = fields.version();
  const sizes = fields.number(2);
  const [offset_size, length_size, base_size, index_size] = [12, 8, 4, 0].map((shift) => (sizes >> shift) & 15);
  const id_size = version < 2 ? 2 : 4;
  const items = [];
  for (let left = fields.number(id_size); left > 0; left -= 1) {
    const id = fields.number(id_size);
    const method = version > 0 ? fields.number(2) & 15 : 0;
    fields.number(2); // The data reference index.
    const base = fields.number(base_size);
    const extents = Array.from({ length: fields.number(2) }, () => {
      if (version > 0) fields.number(index_size);
      return { offset: base + fields.number(offset_size), length: fields.number(length_size) };
    });
    items.push({ id, method, extents });
  }
  return items;
}

/** Reads the big-endian fields of a box in order. Reading past its end throws a RangeError. */
class Fields {
  /** @param {Bytes} bytes */
  constructor(bytes) {
    this.bytes = bytes;
    this.at = 0;
  }

  /** @param {number} size in bytes */
  take(size) {
    if (this.at + size > this.bytes.length) throw new RangeError();
    this.at += size;
    return this.bytes.subarray(this.at - size, this.at);
  }

  /** @param {number} size in bytes */
  number(size) {
    return this.take(size).reduce((value, byte) => value * 256 + byte, 0);
  }

  /** @param {number} size in bytes */
  text(size) {
    return text(this.take(size), 0, size);
  }

  /** Reads the version of a full box, and skips its flags. */
  version() {
    return this.take(4)[0];
  }
}

// ---- Bytes ---------------------------------------------------------------------------------------

/**
 * Decodes up to `length` bytes as Latin-1.
 * @param {Bytes} bytes
 * @param {number} start
 * @param {number} length
 */
function text(bytes, start, length) {
  return String.fromCharCode(...bytes.subarray(start, start + length));
}

/**
 * Encodes a string as Latin-1.
 * @param {string} string
 */
function bytesOf(string) {
  return Uint8Array.from(string, (character) => character.charCodeAt(0));
}

/** @param {Bytes} bytes */
function viewOf(bytes) {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
