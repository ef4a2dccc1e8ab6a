//! TLS and SASL on the connections of real programs.
//!
//! Both end on the program's own machine, as in a sidecar proxy. Brokers, services and observers see the same plaintext
//! as without them, so verdicts do not depend on them, and Apache Kafka's brokers need no other configuration.
//!
//! | module | contents |
//! |---|---|
//! | `keys` | signatures and key exchanges without randomness, so that a seed gives the same bytes |
//! | `authority` | the certificate authority, and the TLS configuration with its one certificate |
//! | `sasl` | the authentication at the start of a connection to a broker |
//! | `starttls` | the negotiation of TLS in PostgreSQL, MySQL and SMTP |
//! | `terminator` | the stream that removes both layers, and the tap through which observers get the plaintext |
//! | `policy` | which connections get which layers |

mod authority;
mod keys;
mod policy;
mod sasl;
mod starttls;
mod terminator;

pub(crate) use authority::{Authority, TRUSTSTORE_PASSWORD};
pub(crate) use policy::Security;
pub(crate) use terminator::Tap;
