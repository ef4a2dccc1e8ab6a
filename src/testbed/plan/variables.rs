//! The values that a scenario refers to, and that no file may store.

use crate::{Action, Command, Plan};

impl Plan {
    /// Returns the name and the value of each environment variable, and of each header of a caller.
    pub fn variables_mut(&mut self) -> impl Iterator<Item = (&String, &mut String)> {
        let mut all = vec![&mut self.setup.env];
        all.extend(self.groups.values_mut().map(|it| &mut it.env));
        all.extend(self.producers.values_mut().map(|it| &mut it.env));
        all.extend(self.servers.values_mut().map(|it| &mut it.env));
        all.extend(self.steps.iter_mut().filter_map(|step| match &mut step.action {
            Action::Deploy { env, .. } => Some(env),
            _ => None,
        }));
        let headers = self.callers.values_mut().flat_map(|it| &mut it.headers);
        all.into_iter().flatten().chain(headers.map(|(name, it)| (name, &mut it.0)))
    }

    /// Returns the command line of each group, producer and server that has one.
    pub fn commands_mut(&mut self) -> impl Iterator<Item = &mut Command> {
        let groups = self.groups.values_mut().map(|group| &mut group.program);
        let producers = self.producers.values_mut().map(|producer| &mut producer.program);
        let servers = self.servers.values_mut().map(|server| &mut server.program);
        groups.chain(producers).chain(servers).flatten()
    }

    /// Returns the plan as a file may have it, with references in place of their values.
    pub fn with_references(&self) -> Plan {
        let mut plan = Plan { resolved: Vec::new(), ..self.clone() };
        for (name, value) in plan.variables_mut() {
            if let Some(it) = self.resolved.iter().find(|it| it.name == *name && it.value == *value)
            {
                value.clone_from(&it.written);
            }
        }
        for resolved in self.resolved.iter().filter(|resolved| resolved.name.is_empty()) {
            let words = Vec::from_iter(resolved.value.split('\0').map(str::to_owned));
            for command in plan.commands_mut().filter(|command| command.ends_with(&words)) {
                command.truncate(command.len() - words.len());
                command.push(resolved.written.clone());
            }
        }
        plan
    }
}
