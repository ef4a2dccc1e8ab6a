//! The values that an entry may pass through, like a row that is pending.

use retrial_plan::longest_match;

use crate::judge::{
    expected,
    ids::Slots,
    items::Item,
    ledger::Input,
    serial::Class,
    spec::Destination,
    template::{Fields, differences, instantiate, read_value},
};

impl Destination {
    /// Returns the fields in which an item differs from the nearest output that its input owes or, if there is none, from the
    /// nearest in the contract. An absent one is empty.
    pub fn difference(&self, item: &Item, input: Option<(&Class, &Input)>) -> Fields {
        let owed = input.and_then(|(class, input)| Some((self.owed.get(class)?, input)));
        let all: Vec<_> = match owed.filter(|(owed, _)| !owed.is_empty()) {
            _ if self.templates.is_empty() => return item.fields.clone(),
            Some((owed, input)) => {
                owed.iter().map(|owed| expected(self, owed, input.slots_for(item))).collect()
            }
            None => self
                .templates
                .iter()
                .map(|cause| instantiate(&cause.content, &Slots::new()))
                .collect(),
        };
        let field =
            |name: &String| (name.clone(), item.fields.get(name).cloned().unwrap_or_default());
        let names = all.iter().map(|expected| differences(&item.fields, expected));
        names.min_by_key(Vec::len).into_iter().flatten().map(field).collect()
    }

    /// True if the contract lists each of these values as intermediate. A redelivery may also combine the values that different
    /// records give to a shared entry.
    pub fn is_intermediate(&self, fields: &Fields, input: Option<&Input>) -> bool {
        let shared = self.templates.iter().filter(|_| self.entries.is_some());
        let known = input.filter(|_| self.entries.is_none()).map(Input::slots);
        fields.iter().all(|(name, value)| {
            let listed = longest_match(&self.intermediate, name)
                .into_iter()
                .flat_map(|(_, patterns)| patterns);
            let mut patterns =
                listed.chain(shared.clone().filter_map(|cause| cause.content.get(name)));
            patterns.any(|pattern| read_value(pattern, value, known).is_some())
        })
    }
}
