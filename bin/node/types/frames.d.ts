// The frames that the web client's modules receive. `.ci/lint` generates `api.d.ts` from the OpenAPI document.

import type { DigestFrame, PresenceFrame, ServerFrame } from './api.js';

type Keys<Union> = Union extends unknown ? keyof Union : never;

/** A union in which each variant has the keys of the others as `undefined`, so that it can be destructured. */
export type Exclusive<Union, All = Union> = Union extends unknown ? Union & { [Key in Exclude<Keys<All>, keyof Union>]?: undefined } : never;

/** Events of the web client itself, which reach the same listeners. */
type LocalFrame = { type: 'renamed'; conversation: string; label: string } | { type: 'discarded'; conversation: string } | { type: 'drafts'; keys: string[] } | { type: 'new_day' };

export type Frame = Exclusive<ServerFrame | DigestFrame | PresenceFrame | LocalFrame>;

export type FrameOf<Type extends Frame['type']> = Extract<Frame, { type: Type }>;
