//! Checks that each host name and each further address leads to one machine.

use retrial_plan::{Plan, RealServer, host_name};
use retrial_types::SortedMap;

use super::{cursor::Cursor, names::Names};
use crate::problem::{Findings, Place};

const LOCALHOST: &str = "localhost";

/// The owner of each host name, in lower case, because resolvers ignore case.
type Owners = SortedMap<String, String>;

pub(super) fn hosts(plan: &Plan, names: &Names, top: Cursor<'_>, found: &mut Findings) {
    // Only real programs use host names.
    let owners =
        if plan.has_programs() { host_names(plan, names, top, found) } else { Owners::new() };
    let of_brokers = plan.cluster.names.iter().map(|name| {
        let address = if name.contains(':') { name.clone() } else { format!("{name}:9092") };
        (address.to_lowercase(), "the cluster")
    });
    let mut addresses: SortedMap<String, &str> = of_brokers.collect();
    let services = plan.services.iter().map(|(name, it)| ("services", name, &it.names));
    let servers = plan.servers.iter().map(|(name, it)| ("servers", name, &it.names));
    for (table, name, aliases) in services.chain(servers) {
        for (index, alias) in aliases.iter().enumerate() {
            let place = top.inner(table).inner(name).item("names", index);
            let address = match RealServer::try_from(alias.to_lowercase()) {
                Ok(address) => address,
                Err(problem) => {
                    found.add(place, problem);
                    continue;
                }
            };
            let owner = owners.get(&address.host).filter(|_| address.host != LOCALHOST);
            if let Some(other) = owner.filter(|other| *other != name) {
                found.add(place, format!("`{}` is the host name of {other}", address.host));
            } else if let Some(other) = addresses.insert(address.to_string(), name) {
                found.add(place, format!("`{alias}` is already an address of {other}"));
            }
        }
    }
}

fn host_names(plan: &Plan, names: &Names, top: Cursor<'_>, found: &mut Findings) -> Owners {
    let mut owners: Owners = names.brokers().map(|broker| (broker.clone(), broker)).collect();
    owners.insert(LOCALHOST.to_owned(), "each program's own machine".to_owned());
    let mut add = |name: &String, place: Place| {
        let host = host_name(name).to_lowercase();
        // Equal names are reported as such.
        if let Some(other) = owners.insert(host.clone(), name.clone()).filter(|it| it != name) {
            found
                .add(place, format!("`{name}` has the host name `{host}`, and so has {other}"))
                .help(
                    "rename it. A member's host name has `-` in place of `/`, and case is ignored",
                );
        }
    };
    for (name, group) in &plan.groups {
        let at = top.inner("groups").inner(name);
        add(name, at.header);
        for (index, member) in group.members.iter().enumerate() {
            add(member, at.item("members", index));
        }
    }
    let tables: [(_, Vec<_>); 5] = [
        ("producers", plan.producers.keys().collect()),
        ("readers", plan.readers.keys().collect()),
        ("services", plan.services.keys().collect()),
        ("servers", plan.servers.keys().collect()),
        ("callers", plan.callers.keys().collect()),
    ];
    for (table, names) in tables {
        names.into_iter().for_each(|name| add(name, top.inner(table).inner(name).header));
    }
    owners
}
