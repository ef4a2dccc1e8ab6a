//! A one-way link between two machines, and its faults.

use retrial_env::Lock;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{num::NonZeroU64, time::Duration};

use rand_chacha::ChaCha8Rng;

use super::fabric::{Fabric, Host};
use crate::probability::{Latency, Probability, nanos};
use crate::trace::Event;

/// How a link delays, loses and splits packets.
#[derive(Clone, Debug)]
pub struct LinkOptions {
    /// The one-way delay, sampled per packet. Packets of one connection are never reordered.
    pub latency: Latency,
    /// Bytes per second, shared by all connections over the link; `None` for no limit.
    pub bandwidth: Option<NonZeroU64>,
    /// Probability that a packet is lost. TCP retransmits it, so the loss appears as a delay.
    pub loss: Probability,
    /// The delay of a lost packet. 200 ms is Linux's shortest retransmission timeout.
    pub loss_delay: Duration,
    /// Probability that a write arrives as two segments, which exercises short reads.
    pub split: Probability,
    /// The maximum retransmission timeout. A packet that hits a network partition or a powered-off machine is
    /// retransmitted after 200 ms, with exponential backoff up to this limit. Data may stall for this long after a
    /// heal, so the default is much shorter than Linux's 2 minutes, and a trial recovers within seconds.
    pub max_rto: Duration,
}

impl Default for LinkOptions {
    /// A lightly loaded data-centre network.
    fn default() -> Self {
        LinkOptions {
            latency: Latency::Uniform {
                min: Duration::from_micros(100),
                max: Duration::from_micros(500),
            },
            bandwidth: None,
            loss: Probability::NEVER,
            loss_delay: MIN_RTO,
            split: Probability::of(0.01),
            max_rto: Duration::from_secs(1),
        }
    }
}

impl LinkOptions {
    /// Returns the options of a machine's link to itself.
    pub fn loopback() -> Self {
        let latency =
            Latency::Uniform { min: Duration::from_micros(20), max: Duration::from_micros(50) };
        LinkOptions { latency, ..LinkOptions::default() }
    }
}

/// Linux's `TCP_RTO_MIN`.
const MIN_RTO: Duration = Duration::from_millis(200);

/// The times at which a packet is sent and arrives.
pub(super) struct Transmission {
    /// When the last byte has left the sender.
    pub sent: u64,
    pub due: u64,
}

pub(super) struct Link {
    pub from: Arc<Host>,
    pub to: Arc<Host>,
    in_network_partition: AtomicBool,
    held: AtomicBool,
    traffic: Lock<Traffic>,
}

struct Traffic {
    options: LinkOptions,
    rng: ChaCha8Rng,
    busy_until: u64,
}

impl Link {
    pub(crate) fn new(
        from: Arc<Host>,
        to: Arc<Host>,
        options: LinkOptions,
        rng: ChaCha8Rng,
    ) -> Self {
        let traffic = Lock::new(Traffic { options, rng, busy_until: 0 });
        Link {
            from,
            to,
            in_network_partition: AtomicBool::new(false),
            held: AtomicBool::new(false),
            traffic,
        }
    }

    /// True if the link currently drops or holds all packets.
    pub(crate) fn is_blocked(&self) -> bool {
        self.in_network_partition.load(Ordering::Relaxed)
            || self.held.load(Ordering::Relaxed)
            || !self.to.has_power()
    }

    /// Samples the arrival time of a packet of `bytes` bytes that is sent at `now`.
    pub(crate) fn transmit(&self, now: u64, bytes: u64) -> Transmission {
        let traffic = &mut *self.traffic.lock();
        let mut sent = now;
        if let Some(bandwidth) = traffic.options.bandwidth {
            let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(bandwidth.get());
            sent = traffic.busy_until.max(now) + nanos as u64;
            traffic.busy_until = sent;
        }
        let mut due = sent + traffic.options.latency.sample(&mut traffic.rng);
        if traffic.options.loss.sample(&mut traffic.rng) {
            due += nanos(traffic.options.loss_delay);
        }
        Transmission { sent, due }
    }

    /// Returns where to split a write of `bytes` bytes, if at all.
    pub(crate) fn split(&self, bytes: usize) -> Option<usize> {
        use rand::Rng as _;
        let traffic = &mut *self.traffic.lock();
        if bytes < 2 || !traffic.options.split.sample(&mut traffic.rng) {
            return None;
        }
        Some(1 + traffic.rng.next_u32() as usize % (bytes - 1))
    }

    pub(crate) fn min_latency(&self) -> u64 {
        self.traffic.lock().options.latency.minimum()
    }

    /// Returns the first moment after `now` at which TCP retransmits a packet that should have arrived at `since`.
    pub(crate) fn next_retransmission(&self, since: u64, now: u64) -> u64 {
        let longest = nanos(self.traffic.lock().options.max_rto).max(1);
        let mut rto = nanos(MIN_RTO).min(longest);
        let mut retry = since + rto;
        while retry <= now {
            rto = (rto * 2).min(longest);
            // Once the backoff has reached its cap, skip all missed intervals in one step.
            let missed = if rto == longest { (now - retry) / rto } else { 0 };
            retry += rto * (missed + 1);
        }
        retry
    }
}

/// A handle for injecting faults into a one-way link. Cheap to clone.
#[derive(Clone)]
pub struct LinkControl {
    pub(super) fabric: Arc<Fabric>,
    pub(super) link: Arc<Link>,
}

/// The number of a change of latency in the trace.
pub(super) const LATENCY_SET: u64 = 2;

impl LinkControl {
    /// Changes the options for packets sent from now on.
    pub fn set_options(&self, options: LinkOptions) {
        self.link.traffic.lock().options = options;
        self.record_change(1);
    }

    /// Returns the current options.
    pub fn options(&self) -> LinkOptions {
        self.link.traffic.lock().options.clone()
    }

    /// Sets the latency of future packets.
    pub fn set_latency(&self, latency: Latency) {
        self.link.traffic.lock().options.latency = latency;
        self.record_change(LATENCY_SET);
    }

    /// Sets the bandwidth; `None` removes the limit.
    pub fn set_bandwidth(&self, bytes_per_second: Option<NonZeroU64>) {
        let mut traffic = self.link.traffic.lock();
        traffic.options.bandwidth = bytes_per_second;
        traffic.busy_until = 0;
        drop(traffic);
        self.record_change(3);
    }

    /// Sets the probability that a packet is lost. TCP retransmits it, so it arrives late.
    pub fn set_loss(&self, loss: Probability) {
        self.link.traffic.lock().options.loss = loss;
        self.record_change(4);
    }

    /// Starts a one-way network partition, which lasts until [`LinkControl::heal`]. All packets are dropped, including
    /// those in flight: data stays queued at the sender, and connects hang.
    pub fn start_network_partition(&self) {
        self.link.in_network_partition.store(true, Ordering::Relaxed);
        self.record_change(5);
    }

    /// Ends the network partition. Queued data arrives with TCP's next retransmission; see
    /// [`LinkOptions::max_rto`].
    pub fn heal(&self) {
        if self.link.in_network_partition.swap(false, Ordering::Relaxed) {
            self.record_change(6);
            self.fabric.on_link_healed(&self.link);
        }
    }

    /// Holds packets in flight until [`LinkControl::release`].
    pub fn hold(&self) {
        self.link.held.store(true, Ordering::Relaxed);
        self.record_change(7);
    }

    /// Immediately delivers, in order, all held packets that are overdue.
    pub fn release(&self) {
        if self.link.held.swap(false, Ordering::Relaxed) {
            self.record_change(8);
            self.fabric.on_link_released(&self.link);
        }
    }

    /// Injects a forged RST into every connection at the receiving end of this link. The sender only sees the reset
    /// after it next sends.
    pub fn reset(&self) {
        self.record_change(9);
        self.fabric.reset_over(&self.link);
    }

    /// Blackholes the connections that are currently open over this link, in both directions, like a NAT or load
    /// balancer that has dropped their state. New connections work.
    pub fn blackhole_connections(&self) {
        self.record_change(10);
        self.fabric.blackhole_over(&self.link);
    }

    fn record_change(&self, change: u64) {
        let from = u64::from(self.link.from.id);
        let to = u64::from(self.link.to.id);
        self.fabric.trace.record_now(Event::LinkChanged, from, to, change);
    }
}
