//! The simulated machine that a program runs on.

use std::{sync::Arc, task::Waker};

use rand::Rng as _;
use rand_chacha::ChaCha8Rng;
use retrial_env::Env;

use crate::Hosts;

pub(crate) struct Machine {
    pub env: Env,
    /// Its host name.
    pub host: String,
    pub hosts: Arc<Hosts>,
    /// Wakes the scheduler. It is registered with whatever a thread blocks on.
    pub waker: Waker,
    random: ChaCha8Rng,
}

impl Machine {
    pub fn new(env: Env, host: String, hosts: Arc<Hosts>) -> Self {
        let random = env.rng.stream("program/random");
        Machine { env, host, hosts, waker: Waker::noop().clone(), random }
    }

    /// Returns `length` bytes from the program's random stream.
    pub fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        self.random.fill_bytes(&mut bytes);
        bytes
    }
}
