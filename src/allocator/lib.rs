//! The global allocator (mimalloc) of the `retrial` binary and its tests. Trials make many small allocations, and use
//! about 10 % less CPU time with it.
//!
//! A binary opts in with `use retrial_allocator as _;`. The library does not, so that it can be linked into programs
//! that bring their own allocator. This is a separate crate so that it is optimised even where the binary is not.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
