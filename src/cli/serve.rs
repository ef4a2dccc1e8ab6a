//! `retrial serve`: the same broker that trials test, on real TCP ports and a real data directory.
//!
//! Either one process runs all nodes of the cluster, or each node has its own (`--separate-processes`, `--only`).
//! Broker N keeps its data in `DIR/broker-N` even if it is the only one, so that brokers can be added later. All
//! listeners are bound before any node starts, because port 0 is resolved only by binding.
//!
//! | module | contents |
//! |---|---|
//! | `settings`, `properties` | broker settings from `--set` and `--properties` |
//! | `unused` | the keys of `--properties` that have no effect |
//! | `security`, `first_user` | TLS, SASL and ACLs; `--add-scram` |
//! | `directory`, `files` | the layout of the data directory; the file descriptor budget |
//! | `cluster` | starts, runs and shuts down the nodes |
//! | `processes`, `signals` | `--separate-processes`; shutdown and network partitions by signal |
//! | `announce` | the lines on standard output |

mod announce;
mod cluster;
mod directory;
mod files;
mod first_user;
mod processes;
mod properties;
mod security;
mod settings;
mod signals;
mod unused;

use anyhow::{Context, bail};
use directory::Nodes;
use retrial_broker::Security;
use retrial_config::BrokerConfig;
use rustix::fs::Mode;
use settings::{Given, SettingError};
use signals::IsolationSignals;
use tempfile::TempDir;

use super::streams::{Destination, Streams};
use super::{address::Only, args::Serve, exit::Exit, logging};

pub(super) fn serve(args: &Serve, streams: &mut Streams) -> anyhow::Result<Exit> {
    let runtime = runtime().context("failed to start the runtime")?;
    let isolation_signals = match args.only {
        Some(_) => {
            let _inside = runtime.enter();
            Some(IsolationSignals::listen().context("failed to listen for signals")?)
        }
        None => None,
    };
    let nodes = match &args.data {
        Some(data) => directory::nodes(data, args.brokers, args.controllers)?,
        None => Nodes::new(args.brokers.unwrap_or(1), args.controllers.unwrap_or(0)),
    };
    if args.listen.is_any() && args.advertise.is_none() {
        bail!(
            "clients cannot connect to {}, the wildcard address: pass --advertise HOST with an address that \
             they can reach",
            args.listen.address.host
        );
    }
    if let Some(Only(node)) = args.only
        && let Some(data) = &args.data
    {
        directory::check_prepared(data, nodes, node)?;
    }
    let (config, security) = match settings(args, nodes.brokers, streams)? {
        Ok(both) => both,
        Err(errors) => {
            for SettingError { message, help } in errors {
                let help = help.map_or(String::new(), |help| format!("  = help: {help}\n"));
                streams.eprint(&format!("error: {message}\n{help}"))?;
            }
            return Ok(Exit::BadInput);
        }
    };
    if streams.destination == Destination::Buffers {
        bail!("serve needs a process of its own: only a signal stops it");
    }
    logging::start_warnings();
    // The data directory holds records and credentials, so only its owner may read it.
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
    let (data, temporary) = match &args.data {
        Some(data) => (data.clone(), None),
        None => {
            let made = tempfile::Builder::new().prefix("retrial-").tempdir();
            let made = made.context("failed to create a temporary directory")?;
            (made.path().to_owned(), Some(made))
        }
    };
    if args.separate_processes {
        processes::check(&data, nodes, &args.listen)?;
    }
    directory::record_voters(&data, nodes)?;
    if args.separate_processes {
        runtime.block_on(processes::prepare(&data, nodes))?;
        let arguments: Vec<_> = std::env::args().collect();
        streams.print(&processes::commands(nodes, &arguments))?;
        return Ok(Exit::AsExpected);
    }
    let exit = runtime.block_on(cluster::serve(
        args,
        isolation_signals,
        nodes,
        config,
        security,
        &data,
        streams,
    ));
    // Dropping the runtime waits for any fsync in progress.
    drop(runtime);
    let removed = temporary.map_or(Ok(()), TempDir::close);
    let exit = exit?;
    removed.with_context(|| format!("failed to remove {}", data.display()))?;
    Ok(exit)
}

/// Returns the configuration of all brokers, or every error in the settings. Prints a warning for each that is skipped.
fn settings(
    args: &Serve,
    brokers: u16,
    streams: &mut Streams,
) -> anyhow::Result<Result<(BrokerConfig, Security), Vec<SettingError>>> {
    let mut given = Given::from_arguments(&args.settings);
    if let Some(file) = &args.properties {
        given.add_file(properties::read(file)?);
        for warning in unused::remove(&mut given, &args.listen) {
            streams.eprint(&format!("warning: {warning}\n"))?;
        }
    }
    let config = match settings::broker_config(given, &args.listen.name, brokers) {
        Ok(config) => config,
        Err(errors) => return Ok(Err(errors)),
    };
    let security = security::security(&args.listen, &config.settings).and_then(|security| {
        if !args.listen.is_loopback() && !args.allow_everyone {
            security::check_exposure(&args.listen, &security, &config.settings)?;
        }
        let first_users = args.add_scram.iter().map(|text| first_user::read(text));
        Ok(Security { first_users: first_users.collect::<Result<_, _>>()?, ..security })
    });
    Ok(security.map(|security| (config, security)).map_err(|error| vec![error]))
}

/// The minimum number of worker threads. A read that misses the page cache, or a write that is throttled by dirty
/// pages, blocks its thread.
const MIN_THREADS: usize = 4;

#[allow(clippy::disallowed_methods, reason = "the process's own threads, outside any trial")]
fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZeroUsize::get);
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(cores.max(MIN_THREADS))
        .thread_name("broker")
        .enable_all()
        .build()
}
