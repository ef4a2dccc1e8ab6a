//! A test helper that runs a client alongside its servers, and ends the world when the client exits.

use retrial_env::{BoxFuture, Env};

use crate::{Digest, World, WorldOptions};

/// Runs `body` on the machine `client`, after `setup` has added all machines and started the others. Returns the
/// world's digest.
///
/// Each world gets its own thread, because hash map iteration order depends on thread-local state.
pub fn run_client<F>(
    seed: u64,
    client: &'static str,
    setup: impl FnOnce(&World) + Send + 'static,
    body: impl FnOnce(World, Env) -> F + Send + 'static,
) -> Digest
where
    F: Future<Output = ()> + Send + 'static,
{
    run_boxed(seed, client, Box::new(setup), Box::new(|world, env| Box::pin(body(world, env))))
}

type Setup = Box<dyn FnOnce(&World) + Send>;
type Body = Box<dyn FnOnce(World, Env) -> BoxFuture<'static, ()> + Send>;

/// Not generic, so that the executor is compiled once for all tests.
fn run_boxed(seed: u64, client: &'static str, setup: Setup, body: Body) -> Digest {
    #[allow(clippy::disallowed_methods, reason = "the thread that the world runs on")]
    let thread = std::thread::spawn(move || {
        World::run(seed, WorldOptions::default(), |world| async move {
            setup(&world);
            let handle = world.clone();
            world.start(client, move |env| body(handle, env));
            world.wait_for_exit(client).await;
            world.trace().digest()
        })
        .unwrap_or_else(|crash| panic!("{crash}"))
    });
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
