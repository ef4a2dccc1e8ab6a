//! Crosses every fault of the space with every output, so that what was not tried shows beside what was.

use retrial_harness::report::{Cell, Column, Matrix, Row, Share, Status, Symptom};

use crate::outcome::{Finding, Outcome};
use crate::space::{Dimension, Fault, condition};

pub(crate) const IN_OTHER_SHARDS: &str = "other shards have it";

impl Outcome {
    pub(crate) fn matrix(&self) -> Matrix {
        let mut columns: Vec<Column> = Vec::new();
        for column in self.tallies.iter().map(|it| it.claim.column()) {
            columns.extend((!columns.contains(&column)).then_some(column));
        }
        columns.sort_by_key(|it| (it.of.clone(), it.output.is_none()));
        // A caller has no claim beside those on its outputs.
        columns.retain(|column| {
            let mut cells = self.results.keys().map(|faults| self.cell(faults, column));
            column.output.is_some() || cells.any(|it| it.status != Status::NotChecked)
        });
        let singles = Dimension::ALL
            .into_iter()
            .flat_map(|own| Fault::all().filter(move |it| it.entry().dimension == own));
        let pairs = self.results.keys().filter(|it| it.len() > 1).cloned();
        let all = [Vec::new()].into_iter().chain(singles.map(|it| vec![it])).chain(pairs);
        Matrix { rows: all.map(|faults| self.row(&faults, &columns)).collect(), columns }
    }

    fn row(&self, faults: &Vec<Fault>, columns: &[Column]) -> Row {
        let fired = self.results.get(faults).map_or(0, |it| it.fired);
        let own = Share { planned: fired.max(1), tried: fired };
        let (group, Share { planned, tried }) = match faults[..] {
            [] => ("No fault".to_owned(), own),
            [fault] => (
                format!("{:?}", fault.entry().dimension),
                self.coverage.faults.get(&fault).copied().unwrap_or_default(),
            ),
            _ => ("Pairs".to_owned(), own),
        };
        let untried = match faults[..] {
            _ if self.reference.is_none() => Some("the check has ended before it"),
            _ if planned == 0 => Some("it has no target in these programs"),
            _ if tried > 0 && self.ignores_repeats(faults) => {
                Some("only --expect exactly-once judges whether it is applied twice")
            }
            _ if tried >= planned => None,
            [fault] if !self.options.allows(fault) => Some("--only or --skip excludes it"),
            [_] if self.is_cut_short => Some("the search was stopped"),
            [_] if self.options.shard.count > 1 => Some(IN_OTHER_SHARDS),
            [fault] if self.coverage.implied.contains(&fault) => {
                Some("its short form has a finding already")
            }
            _ => Some("its point did not occur"),
        };
        Row {
            faults: faults.iter().map(|it| it.entry().id.to_owned()).collect(),
            title: condition(faults),
            group,
            planned,
            tried,
            untried: untried.map(str::to_owned),
            cells: columns.iter().map(|it| self.cell(faults, it)).collect(),
        }
    }

    /// True if the fault is a duplicate record and no claim is about that, so that a tick would suggest idempotence.
    fn ignores_repeats(&self, faults: &[Fault]) -> bool {
        faults == [Fault::Duplicate]
            && self.tallies.iter().all(|it| it.claim.symptom != Symptom::RepeatedInput)
    }

    fn cell(&self, faults: &Vec<Fault>, column: &Column) -> Cell {
        let is_here = |finding: &Finding| {
            let Some(claim) = finding.claim else { return finding.blame.under.contains(faults) };
            let mut own = finding.occurrences.iter().filter(|it| it.faults == *faults);
            self.tallies[claim].claim.of == column.of
                && finding.blame.seen.contains(faults)
                && own.any(|it| {
                    column
                        .output
                        .as_ref()
                        .map_or(it.outputs.is_empty(), |name| it.outputs.contains(name))
                })
        };
        let findings: Vec<_> =
            (0..self.findings.len()).filter(|it| is_here(&self.findings[*it])).collect();
        let judged = self.results.get(faults).and_then(|it| it.worst.get(column)).copied();
        let is_partial = column.output.is_some() && self.ignores_repeats(faults);
        let judged = judged.filter(|it| !is_partial || *it != Status::Holds);
        let status = findings.iter().map(|it| self.findings[*it].status()).chain(judged).max();
        Cell { status: status.unwrap_or(Status::NotChecked), findings }
    }
}
