//! The layout of `--data`: one subdirectory per node, from which the numbers of brokers and controllers are inferred.
//!
//! A file records how many brokers are also controllers. That number is fixed at the first start: new, empty
//! controllers could outvote the old ones, and the cluster would lose its metadata.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, bail};
use retrial_plan::Controllers;
use retrial_types::{BrokerId, node_name};

/// The nodes of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Nodes {
    pub brokers: u16,
    pub controllers: Controllers,
}

impl Nodes {
    /// Returns the nodes of a new cluster. `dedicated` is the number of dedicated controllers.
    pub(crate) fn new(brokers: u16, dedicated: u16) -> Self {
        let controllers = match dedicated {
            0 => Controllers::default_for(brokers.into()),
            dedicated => Controllers::Dedicated(dedicated.into()),
        };
        Nodes { brokers, controllers }
    }

    /// Returns the ids: brokers first.
    pub(crate) fn ids(self) -> impl Iterator<Item = BrokerId> {
        let brokers = (1..=i32::from(self.brokers)).map(BrokerId);
        let dedicated = matches!(self.controllers, Controllers::Dedicated(_));
        brokers.chain(self.controllers.ids().filter(move |_| dedicated))
    }

    pub(crate) fn has_broker(self, id: BrokerId) -> bool {
        id.0 <= i32::from(self.brokers)
    }
}

/// Returns the directory of the node at this index of [`Nodes::ids`].
pub(super) fn of_node(data: &Path, nodes: Nodes, index: u16) -> PathBuf {
    data.join(match index.checked_sub(nodes.brokers) {
        None => format!("{BROKER}{}", index + 1),
        Some(index) => format!("{CONTROLLER}{}", index + 1),
    })
}

const BROKER: &str = "broker-";
const CONTROLLER: &str = "controller-";
/// The file with the number of brokers that are also controllers.
const VOTERS: &str = "voters";

/// Returns the nodes to start: those requested, or else those in the directory, and at least one broker.
///
/// Fails if fewer brokers are requested than the directory holds, which would leave partitions without a leader, or if
/// the number of controllers would change.
pub(super) fn nodes(
    data: &Path,
    brokers: Option<u16>,
    controllers: Option<u16>,
) -> anyhow::Result<Nodes> {
    if data.join("meta.properties").exists() {
        bail!(
            "{} is the directory of a single broker: pass its parent, which must contain it as broker-1",
            data.display()
        );
    }
    let existing = existing(data).with_context(|| format!("failed to list {}", data.display()))?;
    let dedicated = match existing.controllers {
        Controllers::Dedicated(dedicated) => dedicated as u16,
        Controllers::Combined(_) => 0,
    };
    if existing.brokers == 0 {
        return Ok(Nodes::new(brokers.unwrap_or(1), controllers.unwrap_or(0)));
    }
    let nodes =
        Nodes { brokers: brokers.unwrap_or(existing.brokers), controllers: existing.controllers };
    if nodes.brokers < existing.brokers {
        bail!(
            "{} holds the data of {} brokers: {} would leave partitions without a leader; \
             start with --brokers {}, or omit the flag",
            data.display(),
            existing.brokers,
            nodes.brokers,
            existing.brokers
        );
    }
    if controllers.is_some_and(|controllers| controllers != dedicated) {
        bail!(
            "{} holds a cluster with {dedicated} dedicated controllers, which cannot change: omit \
             --controllers",
            data.display()
        );
    }
    Ok(nodes)
}

/// Checks that the directory was prepared for separate processes, which must all share one cluster id.
pub(super) fn check_prepared(data: &Path, nodes: Nodes, node: BrokerId) -> anyhow::Result<()> {
    let Some(index) = (0..).zip(nodes.ids()).find(|(_, id)| *id == node).map(|(index, _)| index)
    else {
        let names: Vec<_> = nodes.ids().map(node_name).collect();
        let names = names.join(", ");
        bail!("the cluster in {} has no {}: it has {names}", data.display(), node_name(node));
    };
    if !of_node(data, nodes, index).join("meta.properties").exists() {
        bail!(
            "{} is not prepared for this: run the command once with --separate-processes instead of --only {}",
            data.display(),
            node_name(node)
        );
    }
    Ok(())
}

/// Returns the nodes that the directory holds; zero brokers if it is new.
#[allow(clippy::disallowed_methods, reason = "the user's directory, outside any trial")]
fn existing(data: &Path) -> io::Result<Nodes> {
    let [brokers, dedicated] = [highest(data, BROKER)?, highest(data, CONTROLLER)?];
    let nodes = Nodes::new(brokers, dedicated);
    if dedicated > 0 {
        return Ok(nodes);
    }
    match fs::read_to_string(data.join(VOTERS)) {
        Ok(text) => {
            let voters = text.trim().parse().map_err(|_| {
                let message =
                    format!("the file `{VOTERS}` does not contain a number: `{}`", text.trim());
                io::Error::new(io::ErrorKind::InvalidData, message)
            })?;
            Ok(Nodes { controllers: Controllers::Combined(voters), ..nodes })
        }
        // A new directory, or one written by a version without this file.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(nodes),
        Err(error) => Err(error),
    }
}

/// Records the number of controllers for later starts. Must be called before any node writes data.
#[allow(clippy::disallowed_methods, reason = "the user's directory, outside any trial")]
pub(super) fn record_voters(data: &Path, nodes: Nodes) -> anyhow::Result<()> {
    let Controllers::Combined(voters) = nodes.controllers else { return Ok(()) };
    let file = data.join(VOTERS);
    let kept = fs::read_to_string(&file);
    if kept.is_ok_and(|kept| kept.trim() == voters.to_string()) {
        return Ok(());
    }
    fs::create_dir_all(data).with_context(|| format!("failed to create {}", data.display()))?;
    crate::scenarios::write(&file, &format!("{voters}\n"))
}

/// Returns the highest number among the subdirectories with this prefix, or 0 if there are none.
fn highest(data: &Path, kind: &str) -> io::Result<u16> {
    let entries = match fs::read_dir(data) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
        Err(error) => return Err(error),
    };
    let mut highest = 0;
    for entry in entries {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|name| name.strip_prefix(kind)?.parse().ok());
        highest = highest.max(number.unwrap_or(0));
    }
    Ok(highest)
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "temporary files of the tests")]
mod tests {
    use super::*;

    /// Regression test: growing from one broker to three made all three controllers, two of them without metadata.
    #[test]
    fn controllers_stay_when_brokers_are_added() {
        let data = tempfile::tempdir().unwrap();
        let new = nodes(data.path(), Some(1), None).unwrap();
        record_voters(data.path(), new).unwrap();
        fs::create_dir(data.path().join("broker-1")).unwrap();
        let grown = nodes(data.path(), Some(3), None).unwrap();
        let one = Controllers::Combined(1);
        assert_eq!(grown, Nodes { brokers: 3, controllers: one });
        record_voters(data.path(), grown).unwrap();
        fs::create_dir(data.path().join("broker-3")).unwrap();
        assert_eq!(nodes(data.path(), None, None).unwrap(), grown);
        assert!(nodes(data.path(), None, Some(3)).is_err());

        // A directory written by a version without the file.
        let old = tempfile::tempdir().unwrap();
        fs::create_dir(old.path().join("broker-3")).unwrap();
        let three = Controllers::Combined(3);
        let expected = Nodes { brokers: 5, controllers: three };
        assert_eq!(nodes(old.path(), Some(5), None).unwrap(), expected);
    }
}
