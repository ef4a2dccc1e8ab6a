//! Entries for the Kafka client calls that lessons and reports mention.

use super::words;

words! {
    /// Producer and consumer calls. `explain` finds them with or without parentheses.
    CALLS
    "send": "Adds a record to the producer's buffer and returns immediately. The record is known to be written only once its future completes successfully."
    "produce": "The name of send() in confluent-kafka. It reports the result to a callback, which poll() or flush() calls. kafka-python has only send(), which also takes a key and a partition."
    "partitionsFor" = "partitions_for_topic": "Returns the partitions of a topic, from the cluster's metadata."
    "get": "Waits for the result of a send: the record's partition and offset, or an error."
    "close": "Closes a client. A producer first sends its buffered records. A consumer first commits its position, unless enable.auto.commit is false, and leaves its group."
    "subscribe": "Subscribes a consumer to topics as a member of its group, which then assigns partitions to it."
    "subscription": "Returns the topics to which the consumer has subscribed. assignment() returns the partitions that it currently reads."
    "poll": "Returns the next records from the consumer's partitions and advances its position past them. In the Java client it also performs auto-commit."
    "commit": "Stores the consumer's position as the group's committed offset. In the Java client it is called commitSync() or commitAsync()."
    "commitSync": "Stores the consumer's position as the group's committed offset, and waits for the response."
    "commitAsync": "Stores the consumer's position as the group's committed offset, without waiting for the response."
    "seek": "Sets the position of a running consumer. It does not change the committed offset."
    "seekToBeginning" = "seek_to_beginning": "Moves the consumer's position to the start of the log, which need not be offset 0. The partitions must already be assigned to it."
    "seekToEnd" = "seek_to_end": "Moves the consumer's position to the end of the log, so that it reads only new records. The partitions must already be assigned to it."
    "beginningOffsets" = "beginning_offsets": "Returns the log start offset of each given partition. It does not move the consumer's position."
    "initTransactions": "Obtains a producer id and epoch from the transaction coordinator. This fences older producers with the same transactional.id and completes their open transactions."
    "beginTransaction": "Begins a transaction. Records sent afterwards belong to it."
    "sendOffsetsToTransaction": "Adds a consumer's offsets to the transaction, so that they are committed together with its records."
    "commitTransaction": "Commits the transaction: its records become visible to read_committed consumers, and its offsets take effect."
    "abortTransaction": "Aborts the transaction: its offsets are discarded, and read_committed consumers skip its records, which remain in the log."
}
