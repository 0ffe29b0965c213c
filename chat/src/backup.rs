//! The state as a backup stores it.

use crate::{files::Files, persistent_map::Map, state::State};

impl State {
    /// Removes all sessions with their push subscriptions, API tokens, and reset and claim links. Used for backups, so
    /// that a restore cannot revive one that has since ended.
    ///
    /// Incoming webhooks stay, or alerts would stop just after a disaster. Outgoing webhooks are paused, or a
    /// rehearsal would call production systems. For the same reason, e-mail is paused and refresh tokens are removed.
    #[must_use]
    #[expect(clippy::too_many_lines, reason = "it names every field of the state")]
    pub fn without_sessions(mut self) -> Self {
        let Self {
            tokens,
            accounts,
            push,
            enrollments,
            resets,
            claims,
            api_tokens,
            scheduled,
            undo,
            identities,
            bot_clients,
            link_previews,
            highest_node_id,
            reset_notices,
            // It lapses below, or a rehearsal would upload into the real cluster's series.
            offsite: _,
            // Its links are removed below.
            email: _,
            // Its addresses get no mail, because that is paused below.
            directory_entries: _,
            // Paused below. Their cursors stay, so that delivery can resume.
            webhooks: _,
            delivery_cursors: _,
            // Access that is valid again after a restore, which `node restore` or the manual points out.
            owner_token: _,
            invites: _,
            second_factors: _,
            bots: _,
            slash_commands: _,
            // Content, settings and bookkeeping, which grant no access and start no work.
            position: _,
            level: _,
            reached_level: _,
            floor: _,
            registration: _,
            erasure: _,
            conversations: _,
            channels: _,
            directs: _,
            swept: _,
            settings: _,
            profiles: _,
            preferences: _,
            saved: _,
            default_channels: _,
            retention: _,
            audit: _,
            files: _,
            images: _,
            quotas: _,
            tombstones: _,
            team_names: _,
            acme: _,
            sso_signup: _,
            imports: _,
            renames: _,
            notices: _,
            user_groups: _,
            pauses: _,
            abouts: _,
            call_url: _,
            guest_ends: _,
            uncertain_times: _,
            uptime: _,
            cleanup: _,
            legal_hold: _,
            audited_exports: _,
        } = &mut self;
        *tokens = Map::new();
        accounts.end_sessions();
        reset_notices.forget_tokens();
        push.remove_subscriptions();
        *enrollments = Map::new();
        *resets = Map::new();
        claims.revoke(|_| true);
        api_tokens.retain(|token| token.scope.is_hook());
        *bot_clients = Map::new();
        link_previews.queue = Map::new();
        // A restored cluster has a new CA, so no former node can reach it.
        *highest_node_id = 0;
        scheduled.mark_restored();
        undo.mark_restored();
        identities.remove_refresh_tokens(|_| true);
        self.lapse_offsite(|_| true);
        self.pause_email();
        self.pause_all_webhooks();
        self
    }

    /// Removes all attachments, for a smaller backup. Messages show them as expired. Avatars and custom emoji stay.
    #[must_use]
    pub fn without_files(mut self) -> Self {
        self.files = Files::with(self.files.limits);
        self
    }
}
