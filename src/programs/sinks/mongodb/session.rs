//! A connection to `mongod`. An error of the kind `InvalidData` would recur on another one.

use std::io;

use bson::{Bson, Document, RawDocumentBuf, doc};
use retrial_env::Stream;
use retrial_plan::ServerPlan;
use tokio::io::AsyncWriteExt as _;

use super::installed::{FAIL_POINT, internal_port, replica_set};
use super::journal::{Collections, MAX_BYTES, is_data, key, too_large};
use super::message::{Message, invalid};

pub(super) struct Session(pub Stream);

impl Session {
    pub async fn exchange(&mut self, request: &Message) -> io::Result<Message> {
        self.0.write_all(&request.encode()).await?;
        Message::read(&mut self.0).await
    }

    /// Returns the reply to a command, and its size.
    async fn run(
        &mut self,
        database: &str,
        mut command: Document,
    ) -> io::Result<(Document, usize)> {
        command.insert("$db", database);
        let body = RawDocumentBuf::try_from(&command).map_err(invalid)?;
        let body = self.exchange(&Message::new(body)).await?.body;
        if let Ok(error) = body.get_str("errmsg") {
            return Err(io::Error::other(error));
        }
        Ok((Document::try_from(&*body).map_err(invalid)?, body.as_bytes().len()))
    }

    /// Returns all documents of a command's cursor, and takes their size from `room`.
    async fn all(
        &mut self,
        database: &str,
        mut command: Document,
        room: &mut usize,
    ) -> io::Result<Vec<Document>> {
        let mut all = Vec::new();
        loop {
            let (mut reply, size) = self.run(database, command).await?;
            *room = room.checked_sub(size).ok_or_else(|| invalid(too_large()))?;
            let cursor = reply.get_document_mut("cursor").map_err(invalid)?;
            if let Some(Bson::Array(batch)) =
                cursor.remove("firstBatch").or_else(|| cursor.remove("nextBatch"))
            {
                all.extend(batch.iter().filter_map(Bson::as_document).cloned());
            }
            let id = cursor.get_i64("id").map_err(invalid)?;
            if id == 0 {
                return Ok(all);
            }
            let (_, collection) =
                cursor.get_str("ns").map_err(invalid)?.split_once('.').unwrap_or_default();
            command = doc! { "getMore": id, "collection": collection };
        }
    }

    /// Creates the replica set if there is none. Returns true if the server accepts writes.
    pub async fn make_primary(&mut self, server: &ServerPlan) -> io::Result<bool> {
        let (hello, _) = self.run("admin", doc! { "hello": 1 }).await?;
        let is_primary = hello.get_bool("isWritablePrimary").unwrap_or_default();
        if is_primary {
            self.run("admin", doc! { "configureFailPoint": FAIL_POINT, "mode": "off" }).await?;
        } else if !hello.contains_key("setName") {
            let member = doc! { "_id": 0, "host": format!("127.0.0.1:{}", internal_port(server)) };
            self.run(
                "admin",
                doc! { "replSetInitiate": { "_id": replica_set(server), "members": [member] } },
            )
            .await?;
        }
        Ok(is_primary)
    }

    /// Returns entries of the oplog. A forward scan waits until all writes that have committed are visible.
    pub async fn entries(&mut self, filter: Document) -> io::Result<Vec<Document>> {
        let mut room = MAX_BYTES;
        self.all("local", doc! { "find": "oplog.rs", "filter": filter }, &mut room).await
    }

    pub async fn last_entry(&mut self) -> io::Result<Document> {
        let (find, mut room) =
            (doc! { "find": "oplog.rs", "sort": { "$natural": -1 }, "limit": 1 }, MAX_BYTES);
        self.all("local", find, &mut room).await?.pop().ok_or_else(|| invalid("the oplog is empty"))
    }

    /// Returns all documents of programs, other than those of time series.
    pub async fn documents(&mut self) -> io::Result<Collections> {
        let (mut all, mut room) = (Collections::new(), MAX_BYTES);
        let (listing, _) = self.run("admin", doc! { "listDatabases": 1, "nameOnly": true }).await?;
        for database in listing.get_array("databases").map_err(invalid)? {
            let Some(database) = database.as_document().and_then(|it| it.get_str("name").ok())
            else {
                continue;
            };
            let list =
                doc! { "listCollections": 1, "nameOnly": true, "filter": { "type": "collection" } };
            for collection in self.all(database, list, &mut room).await? {
                let name = collection.get_str("name").map_err(invalid)?;
                let namespace = format!("{database}.{name}");
                if is_data(&namespace) {
                    let found = self.all(database, doc! { "find": name }, &mut room).await?;
                    all.insert(
                        namespace.into(),
                        found.into_iter().map(|it| (key(&it), it.into())).collect(),
                    );
                }
            }
        }
        Ok(all)
    }
}
