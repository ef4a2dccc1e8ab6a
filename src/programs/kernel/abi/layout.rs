//! Declares C structs whose layout the compiler checks.
//!
//! The structs of `linux_raw_sys` and `libc` cannot be converted to and from bytes without unsafe code, so each is
//! declared again and compared with the original of the target.

/// Declares `#[repr(C)]` structs that can be copied to and from a program's memory. Their default is all zeroes.
///
/// ```text
/// layout! {
///     struct Example = general::example {
///         same_name: u32,
///         padding: u32 = _,               // private or implicit in the original
///         other_name: Ptr<u8> = outer.inner,
///     }
/// }
/// ```
///
/// It does not compile unless the size and all offsets equal those of the original, and all padding is declared.
macro_rules! layout {
    ($(
        $(#[$attribute:meta])*
        struct $name:ident = $original:ty {
            $($(#[doc = $doc:literal])* $field:ident: $type:ty $(= $($source:tt).+)?),* $(,)?
        }
    )*) => {$(
        #[derive(Clone, Copy, Debug)]
        #[derive(zerocopy_derive::FromBytes, zerocopy_derive::IntoBytes, zerocopy_derive::Immutable)]
        #[repr(C)]
        $(#[$attribute])*
        pub(crate) struct $name {
            $($(#[doc = $doc])* pub $field: $type,)*
        }

        impl Default for $name {
            fn default() -> Self {
                zerocopy::FromZeros::new_zeroed()
            }
        }

        const _: () = {
            assert!(size_of::<$name>() == size_of::<$original>());
            $(layout!(@check $name, $original, $field $(= $($source).+)?);)*
        };
    )*};
    (@check $name:ident, $original:ty, $field:ident = _) => {};
    (@check $name:ident, $original:ty, $field:ident) => {
        layout!(@check $name, $original, $field = $field)
    };
    (@check $name:ident, $original:ty, $field:ident = $($source:tt).+) => {
        assert!(std::mem::offset_of!($name, $field) == std::mem::offset_of!($original, $($source).+))
    };
}

pub(crate) use layout;
