//! `meta.properties`, which records the node and the cluster that a data directory belongs to.
//!
//! It is written on first use and verified at every start, so that a node never uses another's directory.
//!
//! Departure from Kafka, which rejects a directory that `kafka-storage` has not formatted
//! (`KafkaRaftServer.initializeLogDirs`): a node formats an empty directory itself, and rejects one with foreign
//! contents. The file has no date comment.

use retrial_env::Rng;
use retrial_log::{id_from_text, id_to_text, read_text, write_atomically};

use crate::{ids::random_id, prelude::*};

const FILE: &str = "meta.properties";
/// A crash during the very first write can leave this file.
const UNFINISHED: &str = "meta.properties.tmp";
/// Present in the root of a new file system, which still counts as empty.
const LOST_AND_FOUND: &str = "lost+found";

/// Why a node cannot use a data directory.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    #[error(transparent)]
    Read(#[from] CheckpointError),
    #[error(
        "the data directory has no {FILE} and is not empty (`{found}`): it is not a broker's, and is left alone"
    )]
    Foreign { found: String },
    #[error("the data directory belongs to broker {stored} ({FILE}), not to broker {expected}")]
    OtherBroker { stored: BrokerId, expected: BrokerId },
    #[error("the data directory belongs to cluster {stored} ({FILE}), not to cluster {expected}")]
    OtherCluster { stored: String, expected: String },
    #[error("failed to look into the data directory: {0}")]
    List(io::Error),
    #[error("failed to write {FILE}: {0}")]
    Write(io::Error),
}

/// `MetaProperties`, in version 0 or 1. Version 0 has `broker.id` instead of `node.id`.
#[derive(Clone, PartialEq, Eq, Debug)]
struct MetaProperties {
    version: i32,
    cluster_id: String,
    node_id: BrokerId,
    directory_id: Option<Uuid>,
}

impl MetaProperties {
    fn decode(text: &str) -> Result<Self, String> {
        let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', '!']));
        let values: SortedMap<_, _> = lines
            .filter_map(|line| line.split_once(['=', ':']))
            .map(|(name, value)| (name.trim(), value.trim()))
            .collect();
        let number = |name: &str| match values.get(name) {
            None => Err(format!("it has no {name}")),
            Some(text) => text.parse().map_err(|_| format!("{name} `{text}` is not a number")),
        };
        let version = if values.contains_key("version") { number("version")? } else { 0 };
        let node_id = match version {
            0 => number("broker.id")?,
            1 => number("node.id")?,
            other => return Err(format!("version {other}, expected 0 or 1")),
        };
        let cluster_id = values.get("cluster.id").ok_or("it has no cluster.id")?;
        let directory_id = values.get("directory.id").map(|text| {
            id_from_text(text).ok_or_else(|| format!("directory.id `{text}` is not an id"))
        });
        Ok(MetaProperties {
            version,
            cluster_id: (*cluster_id).to_owned(),
            node_id: BrokerId(node_id),
            directory_id: directory_id.transpose()?,
        })
    }

    fn encode(&self) -> String {
        let node = if self.version == 0 { "broker.id" } else { "node.id" };
        let directory = self.directory_id.map(|id| format!("directory.id={}\n", id_to_text(id)));
        format!(
            "cluster.id={}\n{}{node}={}\nversion={}\n",
            self.cluster_id,
            directory.unwrap_or_default(),
            self.node_id,
            self.version
        )
    }
}

fn load(disk: &dyn Disk) -> Result<Option<MetaProperties>, CheckpointError> {
    let Some(text) = read_text(disk, FILE)? else { return Ok(None) };
    let decoded = MetaProperties::decode(&text).map(Some);
    decoded.map_err(|reason| CheckpointError::Malformed { path: FILE.into(), reason })
}

/// Returns the cluster that a data directory belongs to; `None` if it has not been used yet.
///
/// # Errors
/// Fails if `meta.properties` cannot be read or parsed.
pub fn cluster_of(disk: &dyn Disk) -> Result<Option<String>, CheckpointError> {
    Ok(load(disk)?.map(|properties| properties.cluster_id))
}

/// Generates a cluster id, like `kafka-storage random-uuid`.
pub fn new_cluster_id(rng: &Rng) -> String {
    id_to_text(random_id(&mut rng.stream("cluster-id")))
}

/// Formats an empty data directory, or verifies that it belongs to this node and cluster
/// (`MetaPropertiesEnsemble.verify`). Returns the directory id.
pub async fn claim_directory(
    env: &Env,
    node_id: BrokerId,
    cluster_id: &str,
) -> Result<Uuid, DirectoryError> {
    let disk = env.disk.as_ref();
    let known = match load(disk)? {
        Some(known) => known,
        None => {
            reject_foreign(disk)?;
            MetaProperties {
                version: 1,
                cluster_id: cluster_id.into(),
                node_id,
                directory_id: None,
            }
        }
    };
    if known.node_id != node_id {
        return Err(DirectoryError::OtherBroker { stored: known.node_id, expected: node_id });
    }
    if known.cluster_id != cluster_id {
        let stored = known.cluster_id;
        let expected = cluster_id.to_owned();
        return Err(DirectoryError::OtherCluster { stored, expected });
    }
    if let Some(id) = known.directory_id {
        return Ok(id);
    }
    // Older files without a directory id get one too.
    let id = random_id(&mut env.rng.stream("directory-id"));
    let text = MetaProperties { directory_id: Some(id), ..known }.encode();
    let written = write_atomically(disk, FILE, text.as_bytes()).await;
    written.map_err(DirectoryError::Write)?;
    Ok(id)
}

fn reject_foreign(disk: &dyn Disk) -> Result<(), DirectoryError> {
    let names = disk.list("").map_err(DirectoryError::List)?;
    match names.into_iter().find(|name| name != UNFINISHED && name != LOST_AND_FOUND) {
        Some(found) => Err(DirectoryError::Foreign { found }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn properties() -> MetaProperties {
        MetaProperties {
            version: 1,
            cluster_id: "4L6g3nShT-eMCtK--X86sw".into(),
            node_id: BrokerId(3),
            directory_id: Some(Uuid::from_u128(7)),
        }
    }

    #[test]
    fn the_file_is_read_as_java_writes_it() {
        let text = "#\n#Sat Nov 21 08:47:42 UTC 2026\ncluster.id=4L6g3nShT-eMCtK--X86sw\n\
                    directory.id=AAAAAAAAAAAAAAAAAAAABw\nnode.id=3\nversion=1\n";
        assert_eq!(MetaProperties::decode(text), Ok(properties()));
        assert_eq!(MetaProperties::decode(&properties().encode()), Ok(properties()));
        assert!(text.ends_with(&properties().encode()));
    }

    #[test]
    fn version_0_calls_the_node_a_broker() {
        let old = MetaProperties { version: 0, directory_id: None, ..properties() };
        let text = "cluster.id=4L6g3nShT-eMCtK--X86sw\nbroker.id=3\n";
        assert_eq!(MetaProperties::decode(text), Ok(old.clone()));
        assert_eq!(MetaProperties::decode(&old.encode()), Ok(old));
    }

    #[test]
    fn missing_and_wrong_properties_are_named() {
        let wrong = |text: &str| MetaProperties::decode(text).unwrap_err();
        assert_eq!(wrong(""), "it has no broker.id");
        assert_eq!(wrong("version=1\nbroker.id=1\n"), "it has no node.id");
        assert_eq!(wrong("version=1\nnode.id=1\n"), "it has no cluster.id");
        assert_eq!(wrong("version=2\nnode.id=1\n"), "version 2, expected 0 or 1");
        assert_eq!(wrong("version=1\nnode.id=one\n"), "node.id `one` is not a number");
        let id = "version=1\nnode.id=1\ncluster.id=c\ndirectory.id=short\n";
        assert_eq!(wrong(id), "directory.id `short` is not an id");
    }
}
