//! Calls a handler with the arguments that its signature asks for.

use retrial_trap::Syscall;

use crate::{abi::arguments::Argument, kernel::Kernel, wait::SyscallResult};

/// A function of `&mut Kernel` and up to six [`Argument`]s. `Signature` only keeps the implementations apart.
pub(super) trait Handler<Signature> {
    fn handle(self, kernel: &mut Kernel, call: &Syscall) -> SyscallResult;
}

macro_rules! handler {
    ($($type:ident $index:literal),*) => {
        impl<H, $($type: Argument),*> Handler<($($type,)*)> for H
        where
            H: FnOnce(&mut Kernel, $($type),*) -> SyscallResult,
        {
            fn handle(self, kernel: &mut Kernel, _call: &Syscall) -> SyscallResult {
                self(kernel, $($type::from_register(_call.arguments[$index])),*)
            }
        }
    };
}

handler!();
handler!(A 0);
handler!(A 0, B 1);
handler!(A 0, B 1, C 2);
handler!(A 0, B 1, C 2, D 3);
handler!(A 0, B 1, C 2, D 3, E 4);
handler!(A 0, B 1, C 2, D 3, E 4, F 5);

impl Kernel {
    /// The handler is a method, or a closure such as `|it: &mut Self, fds| it.pipe2(fds, 0)`.
    pub(super) fn invoke<S>(&mut self, handler: impl Handler<S>, call: &Syscall) -> SyscallResult {
        handler.handle(self, call)
    }
}
