//! The terminal report of `retrial run`: title, timeline, log tables, verdicts, and the command that reproduces it.

use std::time::Duration;

use retrial_history::{OutputSetup, ProgramEvent, Treatment};
use retrial_plan::Tolerance;
use retrial_types::SortedSet;
use retrial_verdicts::Trial;

use super::Notices;
use super::layout::{Tone, wrap};
use super::{Layout, Origin, Report, engine, log_tables, text, timeline::timeline_of, verdicts};

/// Renders the report of one trial, without the closing lines. `variants` is the number of other variants; `about` is
/// the description of the scenario or of the variant.
pub fn trial_page(
    report: &Report,
    variants: usize,
    about: Option<&str>,
    layout: &Layout,
) -> String {
    let mut out = layout.finish(head(&report.trial, variants, layout));
    if let Some(about) = about {
        out.push('\n');
        for line in wrap(about, layout.width.saturating_sub(8).min(88)) {
            out.push_str(&layout.finish(format!("    {line}\n")));
        }
    }
    out.push('\n');
    let model = retrial_model::Model::of(&report.trial.history);
    out.push_str(&timeline_of(report, &model, layout));
    out.push('\n');
    out.push_str(&log_tables(report, &model, layout));
    out.push_str(&layout.finish(contracts(&report.trial, layout)));
    out.push_str(&verdicts::verdicts(report, layout));
    out
}

/// Lists the outputs of each contract, since its verdicts cover only the judged ones.
fn contracts(trial: &Trial, layout: &Layout) -> String {
    let (mut out, setup) = (String::new(), &trial.history.setup);
    for (group, contract) in setup.contracts.iter().filter(|(_, it)| !it.outputs.is_empty()) {
        let members = setup.groups.get(group).map_or(&[][..], |it| &it.members);
        let outputs = contract.outputs.iter().map(|OutputSetup { name, treatment }| {
            let how = match treatment {
                Treatment::Judged { .. } => "judged",
                Treatment::Asked(_) => "compared",
                Treatment::BestEffort(_) => "best effort",
                Treatment::NotJudged(_) => "not judged",
            };
            let notes = Some(treatment.notes()).filter(|it| !it.is_empty());
            format!(
                "{name}: {how}{}",
                notes.map(|it| format!(" ({})", it.join("; "))).unwrap_or_default()
            )
        });
        let diversions =
            trial.history.events.iter().filter_map(|event| match event.kind.program()? {
                ProgramEvent::Diverted { to, .. } if members.contains(&event.node) => {
                    Some(format!("{to}: records were diverted there"))
                }
                _ => None,
            });
        out.push_str(&format!("    Outputs of {group}\n"));
        for text in outputs
            .chain(diversions.collect::<SortedSet<_>>())
            .chain(contract.untested.iter().map(|it| format!("! {}", it.what)))
        {
            out.push_str(&format!(
                "        {}\n",
                wrap(&text, layout.width.saturating_sub(12)).join("\n            ")
            ));
        }
        out.push('\n');
    }
    out
}

fn head(trial: &Trial, variants: usize, layout: &Layout) -> String {
    let plan = &trial.plan;
    let mut out = String::new();
    // The title describes the outcome of the base scenario, which may not hold for a variant.
    let title = match &trial.variant {
        Some(variant) => format!("Variant {variant} of \"{}\"", plan.title),
        None => plan.title.clone(),
    };
    for line in wrap(&title, layout.width) {
        out.push_str(&format!("{}\n", Tone::Strong.paint(&line)));
    }
    let kafka = match &plan.run.apache_kafka {
        Some(release) => format!("Apache Kafka {release}"),
        None => format!("defaults of Kafka {}", plan.kafka),
    };
    let mut parts = vec![
        kafka,
        format!("seed {}", trial.seed),
        text::count(plan.cluster.brokers as usize, "broker"),
        text::count(plan.topics.len(), "topic"),
    ];
    if !plan.groups.is_empty() {
        parts.push(text::count(plan.groups.len(), "group"));
    }
    if !plan.readers.is_empty() {
        parts.push(text::count(plan.readers.len(), "reader"));
    }
    let mut variant = format!("variant {}", trial.variant.as_deref().unwrap_or(super::BASE));
    if variants > 0 {
        variant.push_str(&format!(" (+{variants})"));
    }
    parts.push(variant);
    for line in wrap(&parts.join(", "), layout.width.saturating_sub(4)) {
        out.push_str(&format!("    {line}\n"));
    }
    out
}

/// Renders a lesson's takeaway, which follows the last run.
pub fn takeaway(text: &str, layout: &Layout) -> String {
    let lines = wrap(text, layout.width.saturating_sub(4).min(88));
    layout.finish(format!("\n    {}\n", lines.join("\n    ")))
}

/// Returns `7 of 7 expectations met, 3 trials, 27.4 s of virtual time in 31 ms`, and the command that reproduces the run.
/// `notices` are those that the trials themselves do not show.
pub fn closing(
    reports: &[&Report],
    mut notices: Notices,
    origin: &Origin,
    wall: Duration,
    layout: &Layout,
) -> String {
    let trials: Vec<&Trial> = reports.iter().map(|report| &report.trial).collect();
    let mut met = 0;
    let mut all = 0;
    let mut optional = 0;
    for trial in &trials {
        for judgement in &trial.expectation_results {
            let expectation = &trial.plan.expectations[judgement.expectation];
            all += 1;
            met += usize::from(judgement.met);
            let every = expectation.tolerance() == Tolerance::EverySeed;
            optional += usize::from(!judgement.met && !every);
        }
    }
    let virtual_time: Duration = trials.iter().map(|trial| trial.virtual_time).sum();
    let good = reports.iter().all(|report| report.passed());
    let mut text = match all {
        0 => "no expectations".to_owned(),
        _ => format!("{met} of {all} expectations met"),
    };
    if optional > 0 && reports.iter().all(|report| report.of_sweep.is_none()) {
        text.push_str(&format!(" ({optional} not required on every seed)"));
    }
    let problems = reports.iter().map(|report| report.problems().count()).sum();
    if problems > 0 {
        text.push_str(&format!(" and {}", text::count(problems, "other failure")));
    }
    let tone = if good { Tone::Good } else { Tone::Bad };
    let count = text::count(trials.len(), "trial");
    let [virtual_time, wall] = [virtual_time, wall].map(text::length);
    let text = format!("{text}, {count}, {virtual_time} of virtual time in {wall}");
    let mut out = "\n".to_owned();
    for (index, line) in wrap(&text, layout.width).iter().enumerate() {
        // Only the result, up to the first comma, is coloured.
        let (result, rest) = line.split_at(line.find(',').filter(|_| index == 0).unwrap_or(0));
        out.push_str(&format!("{}{rest}\n", tone.paint(result)));
    }
    // The first trial that failed, or else the first.
    let shown = reports.iter().find(|report| !report.passed()).or(reports.first());
    if let Some(Report { trial, of_sweep, .. }) = shown {
        let line = match of_sweep.as_ref().filter(|(seeds, _)| seeds.start() != seeds.end()) {
            Some((seeds, _)) => origin.reproduce_range(trial.variant.as_deref(), seeds),
            None if good && trials.len() > 1 => origin.reproduce_all(trial.seed),
            None => origin.reproduce(trial.variant.as_deref(), trial.seed),
        };
        trials.iter().for_each(|trial| notices.merge(Notices::of(trial)));
        out.push_str(&format!("{}  {line}\n", notices.label()));
        if notices.escapes.is_empty() {
            out.push_str(&format!("           {}, trace {}\n", engine(), trial.digest()));
        }
        out.push_str(&notices.lines("           "));
    }
    layout.finish(out)
}
