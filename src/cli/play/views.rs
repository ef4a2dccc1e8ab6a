//! What the page shows of a text: the file with its settings, and its run.

use retrial_report::viewer::{Catalogue, Page, PageRun, Translator};
use retrial_report::{Origin, Report};
use retrial_scenario::Scenario;
use retrial_trial::run_trial;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::super::{controls, exercise, lessons, narration, page, sweep::threads, translations};
use super::{edit::Edit, file::EditedFile};

/// The body of a request to change and describe the text.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Inspection {
    pub text: String,
    pub edit: Option<Edit>,
    /// The keys of the page's controls. It keeps them while the text has errors.
    pub keys: Vec<String>,
    pub chinese: bool,
}

/// The body of a request for a run.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Trial {
    pub text: String,
    /// By default the first seed of an exercise, or else that of the file.
    pub seed: Option<u64>,
    /// True to judge an exercise, and show the run that decides it.
    pub judge: bool,
    pub chinese: bool,
    /// When the page has asked, in milliseconds. A request ends the run of an earlier one.
    pub asked: u64,
}

/// Returns the Chinese texts for a file, with those of the `chinese.toml` beside it.
pub(super) fn language(file: &EditedFile, is_chinese: bool) -> anyhow::Result<Option<Catalogue>> {
    is_chinese.then(|| translations::chinese(file.saved.parent())).transpose()
}

/// Applies the edit, and describes the new text without running it.
pub(super) fn inspect(
    file: &EditedFile,
    request: Inspection,
    language: Option<&Catalogue>,
) -> anyhow::Result<Value> {
    let translator = Translator::new(language);
    let text = match request.edit {
        Some(edit) => edit.apply(&request.text)?,
        None => request.text,
    };
    Ok(match file.load(&text) {
        Ok(scenario) => {
            // Variants and expectations may refer to steps.
            let without_steps = Edit::RemoveSteps.apply(&text).map(|rest| file.load(&rest));
            let mut view = describe(&scenario, language);
            view["mayRemoveSteps"] =
                (!scenario.plan.steps.is_empty() && matches!(without_steps, Ok(Ok(_)))).into();
            json!({ "text": text, "problems": [], "view": view })
        }
        Err(mut problems) => {
            for key in ["message", "help"] {
                for text in problems.iter_mut().filter_map(|problem| problem.get_mut(key)) {
                    *text = json!(text.as_str().map(|text| translator.translate(text)));
                }
            }
            let values = controls::written(&text, &request.keys);
            json!({ "text": text, "problems": problems, "values": values })
        }
    })
}

fn describe(scenario: &Scenario, language: Option<&Catalogue>) -> Value {
    let translator = Translator::new(language);
    let mut view = Page { language, ..page::frame(scenario) }.head();
    let mut controls = controls::of(scenario);
    controls.iter_mut().for_each(|it| it.meaning = translator.translate(&it.meaning));
    view["controls"] = json!(controls);
    view["exercise"] = json!(scenario.exercise.as_ref().map(|exercise| json!({
        "hints": exercise.hints.iter().map(|hint| translator.translate(hint)).collect::<Value>(),
        "hasSteps": exercise.has_free_steps(),
    })));
    let next = lessons::next(&scenario.plan.name).into_iter();
    view["next"] = next.map(|(text, number)| json!([translator.translate(text), number])).collect();
    view
}

/// Runs the scenario without its variants. A text with errors has no run.
pub(super) fn run(file: &EditedFile, request: &Trial, language: Option<&Catalogue>) -> Value {
    let Ok(scenario) = file.load(&request.text) else { return json!({}) };
    let first = scenario.exercise.as_ref().and_then(|it| it.order(&scenario.seeds).next());
    let seed = match request.judge {
        true => exercise::deciding_seed(&scenario, threads(None)),
        false => request.seed.or(first).unwrap_or(scenario.plan.run.seed),
    };
    let variants = scenario.variants.len();
    let origin = Origin { file: scenario.file.clone(), variants, ..Origin::default() };
    let mut report = Report::new(run_trial(&scenario.plan, None, seed));
    narration::limit(&scenario, &mut report);
    let judged = request.judge.then(|| {
        let translator = Translator::new(language).with_names(&report.trial);
        let feedback = exercise::feedback(&scenario, &report);
        json!({
            "isSolved": report.trial.passed(),
            "seed": seed,
            "seeds": scenario.seeds.clone().count(),
            "feedback": feedback.iter().map(|text| translator.translate(text)).collect::<Value>(),
        })
    });
    let run = PageRun { report: &report, origin: &origin, about: None, messages: &[] };
    json!({ "run": run.for_playground(language), "judged": judged })
}
