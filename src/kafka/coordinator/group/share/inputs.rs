//! Dispatches the inputs of a share group, and applies the resulting changes once they are committed.

use kafka_protocol::messages::{
    list_groups_response::ListedGroup, share_group_describe_response::DescribedGroup,
};
use retrial_config::ShareGroupConfig;
use retrial_metadata::ConfigResource;

use super::{
    group::Draft,
    heartbeat::{self, JOINING},
    request::{ShareChange, ShareInput, ShareRequest, ShareResult},
};
use crate::prelude::*;
use crate::{
    fields::fits_record,
    group::{
        Effect, GroupCoordinator, GroupResponse,
        consumer::{Input, REMOVAL_BACKOFF, Rejection},
        context::Deadline,
        effect::observe,
        writes::{Deferred, DeferredResponse, WaitReason, Write},
    },
    interface::{Content, Now, Request},
    records::{consumer::Partitions, share::ShareRecord},
};

impl GroupCoordinator {
    /// Handles a request about a share group.
    pub fn handle_share_request(
        &mut self,
        now: Now,
        group: &str,
        request: Request<ShareRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let input = Input::Share(ShareInput::Request(Box::new(request)));
        self.on_input(now, &GroupId::from(group), input, effects);
    }

    pub(in crate::group) fn on_share_input(
        &mut self,
        now: Now,
        id: &GroupId,
        input: ShareInput,
        effects: &mut Vec<Effect>,
    ) {
        let mut draft = self.share_draft(now, id);
        let request = match input {
            ShareInput::Request(request) => request,
            ShareInput::SessionEnded(member) => {
                draft.remove(&member, RemovalReason::SessionTimeout);
                let change = draft.finish();
                return self.commit_share_change(now, change, None, effects);
            }
        };
        let reply = self.check_share_request(id, &request).and_then(|()| draft.decide(&request));
        let change = draft.finish();
        if let (Ok(_), ShareRequest::Heartbeat(beat)) = (&reply, &request.body) {
            self.renew_share_member(now, id, MemberId::from(beat.member_id.as_str()));
        }
        let reply = DeferredResponse::Ready(GroupResponse::Share(reply));
        let deferred = Deferred { request: request.token, reply, reason: WaitReason::Promise };
        self.commit_share_change(now, change, Some(deferred), effects);
    }

    fn share_draft<'a>(&'a self, now: Now, id: &'a GroupId) -> Draft<'a> {
        Draft {
            id,
            group: self.share_groups.get(id).cloned().unwrap_or_default(),
            records: Vec::new(),
            events: Vec::new(),
            broker: &self.config.share,
            config: self.share_config(id),
            image: &self.metadata.image,
            now,
        }
    }

    fn share_config(&self, id: &GroupId) -> ShareGroupConfig {
        let own = self.metadata.image.config(&ConfigResource::Group(id.to_string()));
        self.config.share.group.with(own)
    }

    /// Checks that the group is a share group, or that the request may create one.
    fn check_share_request(
        &self,
        id: &GroupId,
        request: &Request<ShareRequest>,
    ) -> Result<(), Rejection> {
        let may_begin = match &request.body {
            ShareRequest::Heartbeat(body) => {
                heartbeat::check(&request.caller, body)?;
                body.member_epoch == JOINING
            }
            body => matches!(body, ShareRequest::Alter(_)),
        };
        if !fits_record(id.as_str()) {
            return Err(ResponseError::InvalidGroupId.into());
        }
        let exists = self.share_groups.contains_key(id);
        if exists || (may_begin && !self.is_other_group(id.as_str())) {
            return Ok(());
        }
        let stays =
            matches!(&request.body, ShareRequest::Heartbeat(it) if it.member_epoch > JOINING);
        Err(self.no_share_group(id.as_str(), if stays { "Share group" } else { "Group" }))
    }

    fn is_other_group(&self, id: &str) -> bool {
        self.groups.contains_key(id)
            || self.consumer_groups.contains_key(id)
            || self.writes.concern(id)
    }

    fn no_share_group(&self, id: &str, noun: &str) -> Rejection {
        let message = match self.is_other_group(id) {
            true => format!("Group {id} is not a share group."),
            false => format!("{noun} {id} not found."),
        };
        Rejection::new(ResponseError::GroupIdNotFound, message)
    }

    /// Appends a change. If it has no records, responds immediately.
    fn commit_share_change(
        &mut self,
        now: Now,
        mut change: ShareChange,
        deferred: Option<Deferred>,
        effects: &mut Vec<Effect>,
    ) {
        if change.records.is_empty() {
            let reply = deferred
                .map(|it| Effect::Reply { request: it.request, response: self.read(it.reply) });
            return effects.extend(reply);
        }
        let records = change.records.iter().map(|record| record.encode(&change.id));
        let content = Content::Records(records.collect());
        // Reserve the name now, so that no group of another type can take it.
        change.is_first = !self.share_groups.contains_key(&change.id);
        self.share_groups.entry(change.id.clone()).or_default();
        self.changes.begin(&change.id, self.writes.next_token());
        self.append(now, Write::ShareGroup(Box::new(change)), content, deferred, effects);
    }

    /// Applies a committed change.
    pub(in crate::group) fn on_share_change_written(
        &mut self,
        change: ShareChange,
        effects: &mut Vec<Effect>,
    ) {
        let ShareChange { id, group, records, events, .. } = change;
        for record in records {
            if let ShareRecord::Member(member, None) = record {
                self.deadlines.cancel(&Deadline::ShareMember(id.clone(), member));
            }
        }
        effects.extend(events.into_iter().map(|event| observe(&id, event)));
        match group {
            Some(group) => self.share_groups.insert(id, group),
            None => self.share_groups.remove(&id),
        };
    }

    /// Handles a failed append: releases the name of a group that was being created, and retries the removal of an
    /// expired member.
    pub(in crate::group) fn on_share_change_lost(&mut self, now: Now, change: ShareChange) {
        if change.is_first {
            self.share_groups.remove(&change.id);
        }
        for event in change.events {
            if let GroupChange::MemberLeft {
                member, reason: RemovalReason::SessionTimeout, ..
            } = event
            {
                let key = Deadline::ShareMember(change.id.clone(), MemberId(member));
                self.deadlines.set(key, now.instant + REMOVAL_BACKOFF);
            }
        }
    }

    /// Applies a record of the log.
    pub(in crate::group) fn apply_to_share_group(&mut self, id: GroupId, record: ShareRecord) {
        if record == ShareRecord::Group(None) {
            self.share_groups.remove(&id);
        } else {
            Arc::make_mut(self.share_groups.entry(id).or_default()).apply(record);
        }
    }

    /// Starts the sessions of the members loaded from the log.
    pub(in crate::group) fn begin_share_groups(&mut self, now: Now) {
        for (id, group) in self.share_groups.clone() {
            for member in group.members.keys() {
                self.renew_share_member(now, &id, member.clone());
            }
        }
    }

    fn renew_share_member(&mut self, now: Now, id: &GroupId, member: MemberId) {
        let end = now.instant + self.share_config(id).session_timeout;
        self.deadlines.set(Deadline::ShareMember(id.clone(), member), end);
    }

    pub(in crate::group) fn list_share_groups(&self) -> impl Iterator<Item = ListedGroup> {
        self.share_groups.iter().map(|(id, group)| {
            ListedGroup::default()
                .with_group_id(text(id.as_str()).into())
                .with_protocol_type(text("share"))
                .with_group_state(text(group.state()))
                .with_group_type(text("share"))
        })
    }

    /// Describes a share group, without its id.
    pub fn describe_share_group(&self, id: &str) -> Result<DescribedGroup, Rejection> {
        let group = self.share_groups.get(id).ok_or_else(|| self.no_share_group(id, "Group"))?;
        Ok(group.describe(&self.metadata.image))
    }

    /// Returns a share group's initialised partitions; `None` if there is no such group.
    pub fn share_partitions(&self, id: &str) -> Option<Partitions> {
        Some(self.share_groups.get(id)?.states.initialized.clone())
    }
}

impl Draft<'_> {
    /// Handles a request. Writes no records if it rejects it.
    fn decide(&mut self, request: &Request<ShareRequest>) -> Result<ShareResult, Rejection> {
        match &request.body {
            ShareRequest::Heartbeat(body) => return self.apply_heartbeat(&request.caller, body),
            ShareRequest::Initialized(partitions) => self.on_initialized(partitions),
            ShareRequest::StatesDeleted(topics) => self.on_deleted(topics),
            _ if !self.group.members.is_empty() => return Err(ResponseError::NonEmptyGroup.into()),
            ShareRequest::Alter(partitions) => {
                // The new epoch fences leaders that still have the old state.
                self.renew_epoch(true);
                return Ok(self.initialize(partitions.clone()));
            }
            ShareRequest::DeleteStates(topics) => return Ok(self.delete(topics.as_ref())),
            // A member joined and left after the states were deleted, and initialised new ones.
            ShareRequest::Delete
                if self.group.states.names.len() > self.group.states.deleting.len() =>
            {
                return Err(ResponseError::NonEmptyGroup.into());
            }
            ShareRequest::Delete => {
                self.write(ShareRecord::Target(None));
                self.write(ShareRecord::States(None));
                self.write(ShareRecord::Group(None));
            }
        }
        Ok(ShareResult::default())
    }

    fn finish(self) -> ShareChange {
        let Draft { id, group, records, events, .. } = self;
        let group = (records.last() != Some(&ShareRecord::Group(None))).then_some(group);
        ShareChange { id: id.clone(), group, is_first: false, records, events }
    }
}
