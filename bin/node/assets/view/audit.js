// The audit log, newest first, as owners and admins see it.

import { h, reconcile, show } from '../dom.js';
import { visible } from '../text.js';
import { maybe, t } from '../words.js';
import { detailedSentence, subjectId } from '../admin/audit_details.js';
import { time } from './invite.js';

export class AuditLog {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.items = [];
    this.next = null;
    this.list = h('ol', { class: 'audit', 'data-testid': 'audit' });
    this.none = h('p', { class: 'empty muted' }, t('audit.none'));
    this.more = h('button', { type: 'button', onclick: () => this.load(this.next) }, t('more'));
    this.element = h('div', { class: 'stack' }, this.none, this.list, this.more);
  }

  forget() {
    this.items = [];
    this.next = null;
    this.draw();
  }

  update() {}

  async load(before = null) {
    try {
      const page = await this.app.team.audit(before);
      this.items = before ? [...this.items, ...page.items] : page.items;
      this.next = page.next;
    } catch (error) {
      this.app.toast(error);
    }
    this.draw();
  }

  draw() {
    const make = (item) => h('li', { 'data-testid': 'audited', 'data-act': item.act }, h('span', {}, this.told(item) + subjectId(item)), h('small', { class: 'muted' }, time(item.time)));
    reconcile(this.list, this.items, (item) => item.id, make, () => {});
    show(this.none, this.items.length === 0);
    show(this.more, Boolean(this.next));
  }

  told(item) {
    const { people } = this.app;
    const values = {
      by: visible(people.called(item.by ?? '')),
      user: visible(people.called(item.user ?? '')),
      channel: item.channel ? `#${visible(item.channel)}` : '',
      role: item.role ? t(`role.${item.role}`) : '',
      registration: item.registration ? t(`rules.${item.registration}`) : '',
      name: visible(item.name ?? ''),
      former: item.former_name ?? '',
      by_name: item.by ?? '',
      user_name: item.user ?? '',
      node: item.node ?? '',
      n: item.count,
      manager: visible(people.called(item.manager ?? '')),
      time: item.undo_within === 0 ? t('undo.off') : kept(item.retention ?? item.erase_within ?? item.undo_within),
      until: item.until ? time(item.until) : '',
      what: item.action ? t(`undo.kind.${item.action}`) : '',
    };
    const detailed = detailedSentence(item, values);
    if (detailed) return detailed;
    if (item.act === 'invite' && item.role === 'guest') return t('audit.guest_invite', values);
    if (item.link_previews) return t('audit.link_previews', { ...values, scope: t(`previews.${item.link_previews}`) });
    if (item.act === 'suspend' && !item.by) return t('audit.guest_ended', values);
    if (item.act === 'guest_end' && !item.until) return t('audit.guest_end_removed', values);
    if (item.act === 'backup' && !item.by) return t('audit.scheduled_backup', values);
    if (item.act === 'pause_webhook' && !item.by) return t('audit.webhook_failed', values);
    if (item.act === 'delete_channel' && !item.channel) return t('audit.delete_private_channel', values);
    if (item.act === 'remove_second_factor' && !item.by) return t('audit.rescue_code', values);
    if (item.retention_policy === 'default') return t('audit.channel_retention_default', values);
    if (item.act === 'channel' && (item.retention || item.retention_policy)) return t('audit.channel_retention', values);
    if (item.act === 'file_limits' && item.retention) return t('audit.file_retention', values);
    if (item.action && item.channel) return `${t(`audit.${item.act}`, values)} (${values.channel})`;
    const value = item.enabled === undefined ? '' : item.by_group ? '.group' : item.enabled ? '.on' : '.off';
    return maybe(`audit.${item.act}${value}`, values) ?? `${values.by}: ${item.act}`;
  }
}

/** So many seconds, or for ever without any. @param {number | undefined} seconds */
export function kept(seconds) {
  return seconds === undefined ? t('rules.forever') : within(seconds);
}

/** So many seconds, in the largest unit that they fill. @param {number} seconds */
export function within(seconds) {
  const units = [['days', 86_400], ['hours', 3_600], ['minutes', 60]];
  const [unit, size] = units.find(([, one]) => seconds >= Number(one) && seconds % Number(one) === 0) ?? ['seconds', 1];
  return t(`time.${unit}`, { n: seconds / Number(size) });
}
