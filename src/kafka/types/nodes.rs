//! Converts between node ids and the names used in scenarios, events and reports: `b1`, `c1`.

use super::BrokerId;

/// The id of the first controller-only node; high enough to leave space for added brokers.
pub const FIRST_CONTROLLER: i32 = 3001;

/// Returns the name of a node, such as b1 or c1.
pub fn node_name(id: BrokerId) -> String {
    match id.0.checked_sub(FIRST_CONTROLLER) {
        Some(index) if index >= 0 => format!("c{}", index + 1),
        _ => format!("b{id}"),
    }
}

/// Returns the id of a node with that name.
pub fn node_id(name: &str) -> Option<BrokerId> {
    let (digits, ids_before) = match name.strip_prefix('c') {
        Some(digits) => (digits, FIRST_CONTROLLER - 1),
        None => (name.strip_prefix('b')?, 0),
    };
    let number: i32 = digits.parse().ok()?;
    (1..FIRST_CONTROLLER).contains(&number).then_some(BrokerId(ids_before + number))
}
