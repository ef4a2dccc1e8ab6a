//! The exemptions: everything that a guarantee or an invariant does not demand, because Kafka does not promise it.
//!
//! Each one applies to the scope that its row states, never to a whole trial. A verdict counts the exemptions that it used.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::named;

macro_rules! exemptions {
    ($($(#[$doc:meta])* $name:ident { scope: $scope:literal, source: $source:literal })*) => {
        /// A reason why a check leaves something out.
        #[derive(
            Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, JsonSchema,
        )]
        #[serde(rename_all = "kebab-case")]
        pub enum Exemption {
            $($(#[$doc])* $name,)*
        }

        impl Exemption {
            /// Every exemption, in the order of reports.
            pub const ALL: &[Exemption] = &[$(Exemption::$name),*];

            /// Returns the records, partition or interval that one use of it covers.
            pub fn scope(self) -> &'static str {
                match self {
                    $(Exemption::$name => $scope,)*
                }
            }

            /// Returns the KIP, JIRA issue, setting or class in Apache Kafka that justifies it.
            pub fn source(self) -> &'static str {
                match self {
                    $(Exemption::$name => $source,)*
                }
            }
        }
    };
}

exemptions! {
    // Exemptions of guarantees.

    /// A later record in a compacted partition has the same key.
    SupersededByCompaction { scope: "one record", source: "cleanup.policy=compact; LogCleaner" }

    // Exemptions of invariants.
}

named!(Exemption);
