//! Client names. An additional producer or group in the process of a real program is named `MACHINE+NAME`.

use retrial_plan::Reference;

/// Returns the machine of a client.
pub fn machine_of(client: &str) -> &str {
    client.split_once('+').map_or(client, |(machine, _)| machine)
}

/// Returns the `NAME` of an additional client. For a consumer it is its group.
pub fn extra_name(client: &str) -> Option<&str> {
    client.split_once('+').map(|(_, name)| name)
}

/// True if `of` names the client or its machine.
pub fn is_part_of(client: &str, of: &str) -> bool {
    Reference::parse(of).as_machine().is_some_and(|of| client == of || machine_of(client) == of)
}
