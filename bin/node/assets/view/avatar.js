// The sign of a person or a channel: initials on two colours that are theirs everywhere, under the picture of who
// has one.

import { h, icon } from '../dom.js';
import { initials, tints } from '../text.js';
import { dress } from './faces.js';

const ICON_PX = { tiny: 15, small: 18, large: 22 };

/**
 * @param {string} label `@name`, `#name` or a bare name
 * @param {{is_private?: boolean, is_group?: boolean, size?: 'tiny' | 'small' | 'large', called?: string, has_presence?: boolean}} [how] `called`: as people say
 */
export function avatar(label, { is_private = false, is_group = false, size = 'small', called = label, has_presence = false } = {}) {
  const is_channel = label.startsWith('#');
  const [tint, edge] = tints(label);
  const shape = is_channel ? 'avatar channel' : `avatar tint-${tint} edge-${edge}`;
  const inner = is_channel ? icon(is_group ? 'people' : is_private ? 'lock' : 'hash', ICON_PX[size]) : initials(called);
  const sign = h('span', { class: `${shape} ${size}`, 'aria-hidden': 'true', 'data-person': is_channel ? null : label.replace(/^@/, ''), 'data-presence': has_presence && !is_channel }, inner);
  if (!is_channel) dress(sign);
  return sign;
}
