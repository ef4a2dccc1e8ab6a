//! A compact syntax for requests: `message!(ListOffsetsTopic { name: "t", partitions: [..] })`.

use bytes::Bytes;
use kafka_protocol::messages::{BrokerId, GroupId, ProducerId, TopicName, TransactionalId};
use kafka_protocol::protocol::StrBytes;

/// Returns a message with these fields, and the defaults of all others. As in a struct, `name` is short for `name:
/// name`.
macro_rules! message {
    ($type:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        let mut message = $type::default();
        $(message.$field = {
            $(let $field = $value;)?
            $crate::oracle::message::Fill::fill($field)
        };)*
        message
    }};
}
pub(crate) use message;

/// A value that a field of type `T` can be made of.
pub trait Fill<T> {
    fn fill(self) -> T;
}

impl<T> Fill<T> for T {
    fn fill(self) -> T {
        self
    }
}

impl<T> Fill<Option<T>> for T {
    fn fill(self) -> Option<T> {
        Some(self)
    }
}

impl<T: Fill<U>, U, const N: usize> Fill<Vec<U>> for [T; N] {
    fn fill(self) -> Vec<U> {
        self.map(Fill::fill).into()
    }
}

impl<T: Fill<U>, U, const N: usize> Fill<Option<Vec<U>>> for [T; N] {
    fn fill(self) -> Option<Vec<U>> {
        Some(self.fill())
    }
}

macro_rules! fill {
    ($($given:ty => $type:ident,)*) => {
        $(impl Fill<$type> for $given {
            fn fill(self) -> $type {
                $type::from(self)
            }
        })*
    };
}

fill! { &'static str => StrBytes, &'static str => Bytes, String => StrBytes, i32 => BrokerId, i64 => ProducerId, }

macro_rules! names {
    ($($type:ident)*) => {
        $(impl Fill<$type> for &'static str {
            fn fill(self) -> $type {
                $type(self.into())
            }
        }
        impl Fill<Option<$type>> for &'static str {
            fn fill(self) -> Option<$type> {
                Some($type(self.into()))
            }
        })*
    };
}

names! { TopicName GroupId TransactionalId }

impl Fill<Option<StrBytes>> for &'static str {
    fn fill(self) -> Option<StrBytes> {
        Some(self.into())
    }
}
