//! The context in which one input of a classic group is handled, and the coordinator's deadlines.

use super::{
    AppendToken, Effect, GroupConfig, GroupResponse, Now, RequestToken,
    effect::observe,
    group_state::Group,
    member::Member,
    writes::{Deferred, DeferredResponse, WaitReason, Write, Writes},
};
use crate::{deadlines::Deadlines, interface::Content, prelude::*, records::Record};

/// The purpose of a deadline.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Deadline {
    /// The end of a member's session, or of a pending member's time to join.
    Session(GroupId, MemberId),
    /// The end of a group's wait for joining members.
    Join(GroupId),
    /// The end of a group's wait for SyncGroup requests.
    Sync(GroupId),
    /// `offsets.commit.timeout.ms` after an append began.
    Append(AppendToken),
    /// The check for expired offsets and empty groups.
    Expiry,
    /// The session timeout of a consumer group member (KIP-848).
    Member(GroupId, MemberId),
    /// The timeout for such a member to revoke partitions.
    Revocation(GroupId, MemberId),
    /// The timeout for a classic member of a consumer group to rejoin.
    MemberJoin(GroupId, MemberId),
    /// Its timeout to send SyncGroup after rejoining.
    MemberSync(GroupId, MemberId),
    /// The end of the session of a share group's member.
    ShareMember(GroupId, MemberId),
}

/// A classic group, with everything else that handling one of its inputs may read or change.
pub(super) struct GroupContext<'a> {
    pub group: &'a mut Group,
    pub config: &'a GroupConfig,
    pub deadlines: &'a mut Deadlines<Deadline>,
    pub writes: &'a mut Writes,
    pub now: Now,
    pub effects: &'a mut Vec<Effect>,
}

impl GroupContext<'_> {
    pub(super) fn reply(&mut self, request: RequestToken, response: GroupResponse) {
        self.effects.push(Effect::Reply { request, response });
    }

    /// Responds after the appends in flight, preserving the order of Kafka's coordinator runtime.
    pub(super) fn reply_in_order(&mut self, request: RequestToken, response: GroupResponse) {
        match self.writes.last_mut() {
            None => self.reply(request, response),
            Some(pending) => {
                let reply = DeferredResponse::Ready(response);
                pending.replies.push(Deferred { request, reply, reason: WaitReason::Order });
            }
        }
    }

    pub(super) fn append(&mut self, write: Write, records: Vec<Record>) -> AppendToken {
        let append = self.writes.begin(write);
        self.deadlines.set(Deadline::Append(append), self.now.instant + self.config.commit_timeout);
        self.effects.push(Effect::Append { append, content: Content::Records(records) });
        append
    }

    /// Responds once `append` is committed, or with an error if it fails.
    pub(super) fn promise(
        &mut self,
        append: AppendToken,
        request: RequestToken,
        response: GroupResponse,
    ) {
        let pending = self.writes.get_mut(append).expect("the append was just begun");
        pending.replies.push(Deferred::promise(request, response));
    }

    pub(super) fn observe(&mut self, change: GroupChange) {
        self.effects.push(observe(&self.group.id, change));
    }

    pub(super) fn session_key(&self, member: &MemberId) -> Deadline {
        Deadline::Session(self.group.id.clone(), member.clone())
    }

    /// Restarts a member's session timeout.
    pub(super) fn renew_session(&mut self, member: &str) {
        if let Some(member) = self.group.members.get(member) {
            let key = Deadline::Session(self.group.id.clone(), member.id.clone());
            self.deadlines.set(key, self.now.instant + member.session_timeout());
        }
    }

    /// Removes a member and fails its pending requests, so that it can rejoin.
    ///
    /// Kafka never responds to the SyncGroup of a removed member; here every request gets a response.
    pub(super) fn remove_member(&mut self, id: &str, reason: RemovalReason) -> Option<Member> {
        let mut removed = self.group.remove(id)?;
        self.deadlines.cancel(&Deadline::Session(self.group.id.clone(), removed.id.clone()));
        if let Some(request) = removed.awaiting_join.take() {
            self.reply(request, GroupResponse::join_error("", ResponseError::UnknownMemberId));
        }
        if let Some(request) = removed.awaiting_sync.take() {
            self.reply(request, GroupResponse::sync_error(ResponseError::UnknownMemberId));
        }
        self.observe(GroupChange::MemberLeft {
            member: removed.id.0.clone(),
            client: removed.client(),
            reason,
        });
        Some(removed)
    }

    pub(super) fn remove_pending(&mut self, id: &str) {
        let member = MemberId::from(id);
        self.group.remove(id);
        self.deadlines.cancel(&self.session_key(&member));
    }

    /// Parks `request` as the member's pending JoinGroup, replacing any earlier one.
    ///
    /// Kafka drops the earlier one, whose connection is usually closed. Here it gets REBALANCE_IN_PROGRESS.
    pub(super) fn await_join(&mut self, member: &str, request: RequestToken) {
        let Some(member) = self.group.members.get_mut(member) else { return };
        let id = member.id.clone();
        if let Some(earlier) = member.awaiting_join.replace(request) {
            let response =
                GroupResponse::join_error(id.as_str(), ResponseError::RebalanceInProgress);
            self.reply(earlier, response);
        }
    }

    /// Like [`Self::await_join`], for SyncGroup.
    pub(super) fn await_sync(&mut self, member: &str, request: RequestToken) {
        let Some(member) = self.group.members.get_mut(member) else { return };
        if let Some(earlier) = member.awaiting_sync.replace(request) {
            self.reply(earlier, GroupResponse::sync_error(ResponseError::RebalanceInProgress));
        }
    }
}
