//! The types of the arguments of system calls.

use std::{fmt, marker::PhantomData};

use zerocopy_derive::{FromBytes, Immutable, IntoBytes};

/// A value that is passed in a register. As in Linux, a narrower type ignores the upper bits.
pub(crate) trait Argument {
    fn from_register(register: u64) -> Self;
}

macro_rules! integer_arguments {
    ($($integer:ty),*) => {$(
        impl Argument for $integer {
            fn from_register(register: u64) -> Self {
                register as $integer
            }
        }
    )*};
}

integer_arguments!(i32, u32, i64, u64, usize);

/// The number of a descriptor, which may be virtual, the host's, or not open.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, FromBytes, IntoBytes, Immutable)]
#[repr(transparent)]
pub(crate) struct Fd(pub i32);

impl Argument for Fd {
    fn from_register(register: u64) -> Self {
        Fd(register as i32)
    }
}

/// The address of a `T` in a program's memory. It may be null, misaligned or unmapped.
#[derive(Clone, Copy, PartialEq, Eq, FromBytes, IntoBytes, Immutable)]
#[repr(transparent)]
pub(crate) struct Ptr<T>(u64, PhantomData<T>);

impl<T> Ptr<T> {
    pub const NULL: Self = Self::new(0);

    pub const fn new(address: u64) -> Self {
        Ptr(address, PhantomData)
    }

    pub fn address(self) -> u64 {
        self.0
    }

    pub fn is_null(&self) -> bool {
        self.0 == 0
    }

    pub fn non_null(self) -> Option<Self> {
        (!self.is_null()).then_some(self)
    }

    pub fn cast<U>(self) -> Ptr<U> {
        Ptr::new(self.0)
    }

    /// Returns the address of an element of the array that starts here.
    pub fn element(self, index: usize) -> Self {
        self.field(index.wrapping_mul(size_of::<T>()))
    }

    /// Returns the address of the field with this `offset_of!`.
    pub fn field<U>(self, offset: usize) -> Ptr<U> {
        Ptr::new(self.0.wrapping_add(offset as u64))
    }
}

impl<T> Argument for Ptr<T> {
    fn from_register(register: u64) -> Self {
        Ptr::new(register)
    }
}

impl<T> fmt::Debug for Ptr<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:#x}", self.0)
    }
}
