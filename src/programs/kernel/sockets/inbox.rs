//! The receive queue of a socket.

use std::{collections::VecDeque, net::IpAddr, os::fd::OwnedFd, sync::Arc};

use super::address::Name;
use crate::{abi::socket::Ucred, descriptors::ObjectId, errno::Errno, streams::copy_front};

/// What a queued message costs beyond its data, in bytes: about the size of Linux's `sk_buff`.
const MESSAGE_OVERHEAD: usize = 768;

/// An open file description on its way to another process (`SCM_RIGHTS`).
#[derive(Clone)]
pub(crate) enum Right {
    /// The message holds a reference to the object.
    Virtual(ObjectId),
    Host(Arc<OwnedFd>),
}

/// What travels with the data of a message.
#[derive(Clone, Default)]
pub(crate) struct Envelope {
    pub from: Option<Name>,
    /// Unix sockets: the descriptors that are passed, and who sent them.
    pub rights: Vec<Right>,
    pub credentials: Option<Ucred>,
    /// UDP: the fields of the IP header.
    pub header: Option<IpHeader>,
}

#[derive(Clone, Copy)]
pub(crate) struct IpHeader {
    pub to: IpAddr,
    pub hop_limit: i32,
    pub traffic_class: i32,
}

struct Message {
    bytes: VecDeque<u8>,
    envelope: Envelope,
}

/// The result of a read.
#[derive(Default)]
pub(crate) struct Received {
    pub bytes: Vec<u8>,
    /// The size of the whole datagram; for a stream, that of `bytes`.
    pub length: usize,
    pub envelope: Envelope,
    /// Why a datagram did not reach its reader. As on Linux, it is gone even so.
    pub fault: Option<Errno>,
}

#[derive(Default)]
pub(super) struct Inbox {
    messages: VecDeque<Message>,
    bytes: usize,
}

impl Inbox {
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns how much of a socket buffer the queue occupies, in bytes.
    pub fn footprint(&self) -> usize {
        self.bytes + MESSAGE_OVERHEAD * self.messages.len()
    }

    /// Returns the size of the next datagram; 0 if there is none.
    pub fn next_length(&self) -> usize {
        self.messages.front().map_or(0, |message| message.bytes.len())
    }

    /// Adds a datagram.
    pub fn push(&mut self, bytes: &[u8], envelope: Envelope) {
        self.bytes += bytes.len();
        self.messages.push_back(Message { bytes: bytes.to_vec().into(), envelope });
    }

    /// Adds the bytes of a stream. They join the previous ones unless a reader could tell them apart.
    pub fn append(&mut self, bytes: &[u8], envelope: Envelope) {
        match self.messages.back_mut() {
            _ if bytes.is_empty() => {}
            Some(last)
                if last.envelope.rights.is_empty()
                    && envelope.rights.is_empty()
                    && last.envelope.credentials == envelope.credentials =>
            {
                self.bytes += bytes.len();
                last.bytes.extend(bytes);
            }
            _ => self.push(bytes, envelope),
        }
    }

    /// Reads the next datagram, truncated to `limit` bytes.
    pub fn read_datagram(&mut self, limit: usize, peeks: bool) -> Option<Received> {
        let message = self.messages.front()?;
        let length = message.bytes.len();
        let mut bytes = Vec::new();
        copy_front(&message.bytes, length.min(limit), &mut bytes);
        let envelope = if peeks {
            message.envelope.clone()
        } else {
            self.bytes -= length;
            self.messages.pop_front()?.envelope
        };
        Some(Received { bytes, length, envelope, fault: None })
    }

    /// Returns up to `limit` bytes of a stream, and leaves them queued. Descriptors end the read (unix(7)), and so does a
    /// change of sender if the reader asks for credentials.
    pub fn peek_stream(&self, limit: usize, by_sender: bool) -> Option<Received> {
        let first = &self.messages.front()?.envelope;
        let mut envelope = Envelope {
            from: first.from.clone(),
            credentials: first.credentials,
            ..Envelope::default()
        };
        let mut bytes = Vec::new();
        for message in &self.messages {
            let length = message.bytes.len().min(limit - bytes.len());
            if length == 0 || by_sender && message.envelope.credentials != envelope.credentials {
                break;
            }
            copy_front(&message.bytes, length, &mut bytes);
            if !message.envelope.rights.is_empty() {
                envelope.rights.clone_from(&message.envelope.rights);
                break;
            }
        }
        Some(Received { length: bytes.len(), bytes, envelope, fault: None })
    }

    /// Removes the bytes that [`Self::peek_stream`] has returned. Their descriptors now belong to its caller.
    pub fn consume(&mut self, mut length: usize) {
        self.bytes -= length;
        while length > 0
            && let Some(message) = self.messages.front_mut()
        {
            let taken = message.bytes.len().min(length);
            length -= taken;
            message.bytes.drain(..taken);
            message.envelope.rights.clear();
            if message.bytes.is_empty() {
                self.messages.pop_front();
            }
        }
    }

    /// Removes the byte of a stream that arrived last, unless descriptors came with it.
    pub fn take_last_byte(&mut self) -> Option<u8> {
        let last = self.messages.back_mut().filter(|last| last.envelope.rights.is_empty())?;
        let byte = last.bytes.pop_back()?;
        if last.bytes.is_empty() {
            self.messages.pop_back();
        }
        self.bytes -= 1;
        Some(byte)
    }

    /// Discards the queue, and returns the descriptors that were in it.
    pub fn into_rights(self) -> Vec<Right> {
        self.messages.into_iter().flat_map(|message| message.envelope.rights).collect()
    }
}
