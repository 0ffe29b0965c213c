//! Typed views of the JSON fields that the client library's released structs keep in `more`.

#[path = "../client/src/fields/views.rs"]
mod views;

use serde::de::IgnoredAny;

views::views! {
    StatusFields of "ClusterView" {
        node: Option<u64>,
        serves: Option<bool>,
        needs: Vec<IgnoredAny>,
        needs_recovery: bool,
        summary: Option<String>,
        copies: Option<u64>,
        level_held: bool,
        clock_difference_s: Option<i64>,
        joiners: Vec<u64>,
        forks: Vec<Fork>,
        public: Option<String>,
        public_certificate: Option<PublicCertificate>,
        node_certificate_expires: Option<String>,
        certificate_fault: Option<String>,
        offsite: Option<Offsite>,
    }
    Offsite of "OffsiteStatus" { last_success: Option<String>, }
    Fork of "ForkView" { node: u64, }
    PublicCertificate of "PublicCertificate" { expires: String, }
    NodeFields of "NodeView" {
        part: Option<String>,
        term: Option<u64>,
        level: Option<u64>,
        draining: bool,
        too_old: bool,
        room: Option<String>,
        disk: Option<String>,
        copied_bytes: Option<u64>,
        checkpoint_failure: Option<CheckpointFailure>,
        clock_gap: Option<IgnoredAny>,
        fence: Option<Fence>,
    }
    CheckpointFailure of "CheckpointFailure" { reason: String, }
    Fence of "FenceStatus" {
        timeout_ms: Option<u64>,
        failures: Vec<FenceFailure>,
        drill: Option<Drill>,
    }
    FenceFailure of "FenceFailure" { node: u64, error: String, }
    Drill of "FenceDrill" { number: u64, done: bool, error: Option<String>, }
    FailoverSettings of "ClusterSettings" {
        auto_shrink: bool,
        dead_after_ms: u64,
        solo_after_ms: u64,
        min_copies: u64,
    }
    TimeConfirmed of "TimeConfirmed" { node: Option<u64>, confirmed: Option<bool>, time: String, }
    UserFields of "UserItem" {
        display_name: Option<String>,
        job_title: Option<String>,
        time_zone: Option<String>,
        status: Option<String>,
        status_until: Option<String>,
        paused_until: Option<String>,
        until: Option<String>,
        unclaimed: bool,
        bot: bool,
        hidden_channels: Option<u64>,
    }
    ProblemFields of "UserItem" { problem: Option<Problem>, recheck_error: Option<String>, }
    Problem of "Problem" { code: String, message: String, hint: String, }
    InviteFields of "Invitation" {
        by: Option<String>,
        guest: bool,
        until: Option<String>,
        email: Option<String>,
        delivery: Option<String>,
        delivery_error: Option<String>,
    }
    ChannelFields of "Channel" {
        title: Option<String>,
        archived: bool,
        has_guests: bool,
        member: Option<bool>,
        posting: Option<String>,
        retention: Option<u64>,
        last_seq: Option<u64>,
    }
    ConversationFields of "Conversation" { id: Option<String>, people: Option<Vec<String>>, }
    ReactionFields of "ServerFrame" { id: String, conversation: String, emoji: String, given: bool, }
    FrameFields of "ServerFrame" {
        conversation: String,
        seq: u64,
        change: String,
        channel: Option<crate::Channel>,
        person: Option<crate::User>,
        node: Option<u64>,
        leader: Option<u64>,
        key: String,
        value: String,
        following: Option<bool>,
        read_upto: u64,
    }
    ScheduledFields of "ScheduledItem" {
        every: Option<String>,
        message: Option<String>,
        reason: Option<String>,
    }
}

#[cfg(test)]
#[path = "../client/src/fields/tests.rs"]
mod tests;
