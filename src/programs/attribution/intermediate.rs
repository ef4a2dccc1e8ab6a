//! The values that entries pass through in the serial run, like a row that is pending.
//!
//! They are not taken from the trial itself, where one wrong value would vouch for the next.

use crate::{
    ids::{Slots, has_digit},
    items::{Fields, Item, MASKED},
    judge::expected,
    ledger::Given,
    serial::{Class, SerialRun},
    template::{differences, instantiate, words},
    terms::Destination,
};

impl Destination {
    /// Returns the fields in which an item differs from the most similar output that its input owes or, if there is none, from
    /// the most similar in the contract.
    pub fn difference(&self, item: &Item, input: Option<(&Class, &Given)>) -> Fields {
        let owed = input.and_then(|(class, input)| Some((self.owed.get(class)?, input)));
        let all: Vec<_> = match owed.filter(|(owed, _)| !owed.is_empty()) {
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

    pub fn keep_intermediate(&mut self, run: &SerialRun) {
        let (ledger, is_shared) = (&run.ledger, self.entries.is_some());
        for write in ledger.writes_to(&self.name).filter(|write| is_shared || write.next.is_some())
        {
            for item in write.items(&ledger.ids, is_shared, &self.mask) {
                let input =
                    item.named.first().map(|&(work, _)| (&run.classes[work], &ledger.inputs[work]));
                let mut fields = self.difference(&item, input);
                // A redelivery may combine the values that different records give to one entry.
                fields.extend(item.fields.into_iter().filter(|_| is_shared));
                for (name, value) in fields {
                    let values = self.intermediate.entry(name).or_default();
                    values.entry(words(&value).join(" ")).or_default().insert(write.during);
                }
            }
        }
    }

    /// True if each of these fields has such a value. A number or a list stands for any other if only one input had it, like a
    /// time, or if it changes in a shared entry, like a total.
    pub fn is_intermediate(&self, fields: &Fields) -> bool {
        let may_vary = |value: &str| has_digit(value) || value == MASKED || words(value).len() > 1;
        fields.iter().all(|(name, value)| {
            let Some(values) = self.intermediate.get(name) else { return false };
            let varies = (self.entries.is_some() && values.len() > 1)
                || values.iter().any(|(own, by)| may_vary(own) && by.len() == 1);
            values.contains_key(&words(value).join(" ")) || (varies && may_vary(value))
        })
    }
}
