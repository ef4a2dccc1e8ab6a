//! `serve --separate-processes`: prepares the data directories of a cluster, and prints the command for each node.

use std::{fmt::Write as _, path::Path};

use anyhow::{Context, bail};
use retrial_broker::{claim_directory, cluster_of, new_cluster_id};
use retrial_report::quoted;
use retrial_types::node_name;

use super::cluster;
use super::directory::{self, Nodes};
use crate::address::Listen;

/// The limit on open files while a directory is prepared.
const OPEN_FILES: usize = 4;

/// Commands that crash, pause or isolate a node. `pkill` matches the process by the end of its command line.
const FAULTS: &str = "
pkill -KILL -f 'only b1$'    crash b1. After a restart it becomes ready once the session of the crashed
                             process has expired (broker.session.timeout.ms, 9 s)
pkill -STOP -f 'only b1$'    pause b1; -CONT resumes it
pkill -USR1 -f 'only b1$'    partition b1 from the other nodes, but not from clients; -USR2 heals
";

/// Checks that every node gets a usable socket path and port.
pub(super) fn check(data: &Path, nodes: Nodes, listen: &Listen) -> anyhow::Result<()> {
    cluster::sockets(data)?;
    for (index, id) in (0..).zip(nodes.ids()) {
        listen.of(index).with_context(|| cluster::port_overflow(id))?;
    }
    Ok(())
}

/// Formats the directory of each node, all with the same cluster id.
pub(super) async fn prepare(data: &Path, nodes: Nodes) -> anyhow::Result<()> {
    let directories = (0..).map(|index| directory::of_node(data, nodes, index));
    let directories: Vec<_> = nodes.ids().zip(directories).collect();
    if directories.iter().all(|(_, directory)| directory.join("meta.properties").exists()) {
        return Ok(());
    }
    let mut cluster_id = None;
    let mut opened = Vec::new();
    for (id, directory) in directories {
        let env = cluster::open(directory.clone(), OPEN_FILES)?;
        let known = cluster_of(env.disk.as_ref());
        let known = known.with_context(|| format!("failed to open {}", directory.display()))?;
        cluster_id = cluster_id.or(known);
        opened.push((id, directory, env));
    }
    let Some((_, _, first)) = opened.first() else { bail!("the cluster has no nodes") };
    let cluster_id = cluster_id.unwrap_or_else(|| new_cluster_id(&first.rng));
    for (id, directory, env) in &opened {
        let claimed = claim_directory(env, *id, &cluster_id).await;
        claimed.with_context(|| format!("failed to prepare {}", directory.display()))?;
    }
    Ok(())
}

/// Returns the command for each node: this process's command line, with `--only` instead of `--separate-processes`.
pub(super) fn commands(nodes: Nodes, arguments: &[String]) -> String {
    let mut text = "Run each node in a terminal of its own:\n\n".to_owned();
    for id in nodes.ids() {
        let words = arguments.iter().filter(|argument| *argument != "--separate-processes");
        let words: Vec<_> = words.map(|argument| quoted(argument)).collect();
        // The node comes last, so that a `pkill` pattern can distinguish b1 from b10.
        let _ = writeln!(text, "    {} --only {}", words.join(" "), node_name(id));
    }
    text + FAULTS
}

#[cfg(test)]
mod tests {
    use super::{Nodes, commands};

    #[test]
    fn each_node_has_its_command() {
        let words =
            ["retrial", "serve", "--separate-processes", "--data", "it's here", "--set", "a.b=1"];
        insta::assert_snapshot!(commands(Nodes::new(2, 1), &words.map(str::to_owned)));
    }
}
