//! The lines that real programs print on standard output and standard error.

mod buffering;

use std::sync::Arc;

use retrial_env::Lock;
use retrial_history::{Change, EffectMatch, EventId, Medium, Output};
use retrial_kernel::Output as Stream;
use retrial_plan::{EffectPlan, Observable, truncated};

use self::buffering::Buffering;
use crate::context::{Context, StartError, whole_match};
use crate::pattern::Pattern;
use crate::sink::{Line, Process, SentRecord, Sink};

/// The most characters of a line that a message quotes.
const MAX_QUOTED_CHARS: usize = 120;

struct Printed {
    context: Context,
    owners: Vec<Owner>,
}

/// A group or an input, with the lines that it declares.
struct Owner {
    machines: Vec<String>,
    patterns: Vec<Pattern>,
    /// `None` for a group.
    buffering: Option<Lock<Buffering>>,
}

pub(crate) fn start(context: &Context) -> Result<Arc<dyn Sink>, StartError> {
    let compile = |effects: &[EffectPlan]| {
        let lines = effects.iter().filter_map(|it| match &it.observable {
            Observable::Line(text) => Some(Pattern::of_line(text, whole_match(&it.observable))),
            _ => None,
        });
        lines.collect::<Result<Vec<_>, _>>()
    };
    let mut owners = Vec::new();
    for group in context.plan.groups.values() {
        let patterns = compile(&group.effect)?;
        owners.push(Owner { machines: group.members.to_vec(), patterns, buffering: None });
    }
    for input in context.plan.inputs.values() {
        owners.push(Owner {
            machines: context.plan.programs_at(&input.of).into_iter().map(Into::into).collect(),
            patterns: compile(&input.accepted)?,
            buffering: Some(Lock::default()),
        });
    }
    Ok(Arc::new(Printed { context: context.clone(), owners }))
}

impl Printed {
    fn owners(&self, of: &Process) -> impl Iterator<Item = &Owner> {
        self.owners.iter().filter(|it| it.machines.iter().any(|it| **it == *of.machine))
    }

    fn output(&self, by: &Process, (stream, text): &Line, effects: Vec<EffectMatch>) -> Output {
        Output {
            destination: if *stream == Stream::Stderr { "stderr" } else { "stdout" }.into(),
            medium: Medium::Printed,
            by: by.machine.clone(),
            change: Change::Append,
            content: self.context.decoder().text("line", text.trim()).finish(),
            record: None,
            effects,
        }
    }

    fn record_unknown(&self, by: &Process, line: &Line, effect: EffectMatch, why: String) {
        let change = Change::Unknown(why.into());
        let output = Output { change, ..self.output(by, line, vec![effect]) };
        self.context.record(&by.machine, None, output);
    }

    fn record_torn(&self, by: &Process, line: &Line, owner: &Owner, pattern: &Pattern) {
        let text = truncated(&line.1, MAX_QUOTED_CHARS);
        let why = match owner.buffering {
            Some(_) => format!(
                "the declaration `{text}` is torn. Print each line with one write, and flush it"
            ),
            None => format!(
                "the line `{text}` is torn, so it may name another record. Print each line with one write"
            ),
        };
        self.record_unknown(by, line, pattern.effect.clone(), why);
    }
}

impl Sink for Printed {
    fn on_line(&self, by: &Process, line: &Line, printed: EventId) {
        if !self.context.is_observed(&by.machine) {
            return;
        }
        let text = line.1.trim();
        let mut effects = Vec::new();
        for owner in self.owners(by) {
            let matches = owner.patterns.iter().filter_map(|it| Some((it, it.capture(text)?)));
            // `charged {record}` also matches the lines of `charged {record} again`.
            let longest = matches.max_by_key(|(pattern, _)| pattern.length);
            if let Some(buffering) = &owner.buffering {
                buffering.lock().on_line(by, text.len(), longest.is_some());
            }
            match longest {
                Some((pattern, _)) if pattern.begins_twice(text) => {
                    self.record_torn(by, line, owner, pattern);
                }
                Some((_, found)) => effects.push(found),
                None => effects.extend(owner.patterns.iter().filter_map(|it| it.find_part(text))),
            }
        }
        effects.sort_by_key(|it| Arc::clone(&it.effect));
        effects.dedup();
        self.context.record(&by.machine, Some(printed), self.output(by, line, effects));
    }

    fn on_record(&self, by: &Process, _: &SentRecord<'_>, _: EventId) {
        self.owners(by).flat_map(|it| &it.buffering).for_each(|it| it.lock().on_send(by));
    }

    fn on_end(&self, of: &Process, unterminated: &[Line]) {
        for owner in self.owners(of) {
            // A full buffer ends within a line.
            let may_buffer = (owner.buffering.as_ref())
                .is_some_and(|it| !unterminated.is_empty() || !it.lock().flushes(of));
            for pattern in &owner.patterns {
                if let Some(line) = unterminated.iter().find(|it| pattern.may_continue(it.1.trim()))
                {
                    self.record_torn(of, line, owner, pattern);
                }
                if may_buffer {
                    let why = format!(
                        "{} may have ended with declarations in its output buffer. Flush each line, or declare with a \
                         call or a row",
                        of.machine
                    );
                    let effect = EffectMatch { is_partial: true, ..pattern.effect.clone() };
                    self.record_unknown(of, &(Stream::Stdout, String::new()), effect, why);
                }
            }
        }
    }
}
