//! Runs a test body in the real environment or in a simulated one. The bodies are boxed, so that each runtime is
//! monomorphised only once.

use std::{pin::Pin, sync::Arc};

use retrial_env::Env;
use retrial_sim::{World, WorldOptions};

type Body<'a> = Box<dyn FnOnce(Env) -> Pin<Box<dyn Future<Output = ()> + 'a>> + 'a>;

/// Runs `body` on a tokio runtime of its own, with a temporary directory as its disk, and at most `open_files` of its
/// files open.
pub fn in_the_real_world<T>(open_files: usize, body: impl AsyncFnOnce(Env) -> T) -> T {
    let mut returned = None;
    let slot = &mut returned;
    run(open_files, Box::new(|env| Box::pin(async { *slot = Some(body(env).await) })));
    returned.expect("a body that ended has returned its value")
}

fn run(open_files: usize, body: Body<'_>) {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let on_panic = Arc::new(|name: &'static str| {
        eprintln!("task {name} panicked");
        std::process::abort();
    });
    runtime.block_on(async {
        let env = retrial_real::env(directory.path().to_owned(), open_files, 1, on_panic);
        body(env.unwrap()).await;
    });
}

/// Runs `body` in a simulated world. Each world gets its own thread, because hash map iteration order depends on
/// thread-local state.
pub fn in_a_world<T, F>(body: impl FnOnce(World) -> F + Send) -> T
where
    T: Send,
    F: Future<Output = T>,
{
    let mut returned = None;
    let slot = &mut returned;
    on_a_thread(Box::new(|| *slot = Some(World::run(11, WorldOptions::default(), body).unwrap())));
    returned.expect("a world that ended has returned its value")
}

fn on_a_thread(run: Box<dyn FnOnce() + Send + '_>) {
    std::thread::scope(|scope| {
        scope.spawn(run).join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
}
