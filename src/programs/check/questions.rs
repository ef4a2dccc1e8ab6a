//! Collects the questions of all rounds. Those with the same answer are one question.

use retrial_harness::report::{self, QuestionKind};
use retrial_history::{Deviation, Question};
use retrial_plan::Untested;
use retrial_types::SortedSet;

use crate::space::{Fault, add_condition, condition};
use crate::stage::Stage;

/// The most questions that are kept, apart from the first that keeps the check from passing.
const MAX_QUESTIONS: usize = 50;

#[derive(Clone, Debug)]
struct Asked {
    /// The first example.
    question: Question,
    /// The faults of its rounds; none if it is about the input.
    under: Vec<Vec<Fault>>,
    /// True if it concerns a required claim.
    is_required: bool,
}

impl Asked {
    fn is_like(&self, Question { of, answer, .. }: &Question) -> bool {
        (&self.question.of, &self.question.answer) == (of, answer)
    }
}

/// The questions of a check.
#[derive(Clone, Debug, Default)]
pub(crate) struct Questions {
    all: Vec<Asked>,
    /// The topics that a group with a contract reads, and that nothing has been sent to so far. Each is with that group.
    unsampled: Vec<(String, String)>,
}

impl Questions {
    /// Begins with what the contracts leave untested.
    pub fn new(Stage { plan, setup, .. }: &Stage) -> Self {
        let mut questions = Questions::default();
        let simulated = plan.groups.values().filter_map(|group| group.producer.as_ref());
        let fed: Vec<_> = simulated
            .map(|it| &it.topic)
            .chain(plan.producers.values().map(|it| &it.topic))
            .collect();
        for (name, contract) in &setup.contracts {
            contract.untested.iter().for_each(|question| questions.add(question, None, true));
            let topics =
                plan.groups.get(&**name).map(|group| plan.inputs_of(group)).unwrap_or_default();
            let unsampled = topics.into_iter().map(|topic| topic.to_string()).filter(|topic| {
                !fed.contains(&topic)
                    && contract.contract.waiver(&Untested::Input(topic).to_string()).is_none()
            });
            questions.unsampled.extend(unsampled.map(|topic| (name.to_string(), topic)));
        }
        questions
    }

    /// Notes that the programs have sent records to these topics themselves, as to a retry topic.
    pub fn add_sends(&mut self, topics: &SortedSet<String>) {
        self.unsampled.retain(|(_, topic)| !topics.contains(topic));
    }

    /// Adds a question of a round with these faults.
    pub fn add(&mut self, question: &Question, faults: Option<Vec<Fault>>, is_required: bool) {
        let is_same = |asked: &Asked| asked.is_like(question) && asked.is_required == is_required;
        if !self.all.iter().any(is_same) && (self.all.len() < MAX_QUESTIONS || !self.is_open()) {
            self.all.push(Asked { question: question.clone(), under: Vec::new(), is_required });
        }
        if let Some((known, faults)) = self.all.iter_mut().find(|it| is_same(it)).zip(faults) {
            add_condition(&mut known.under, faults);
        }
    }

    /// True if one with the same answer has been asked.
    pub fn has(&self, question: &Question) -> bool {
        self.all.iter().any(|asked| asked.is_like(question))
    }

    /// True if some question keeps the check from passing.
    pub fn is_open(&self) -> bool {
        !self.unsampled.is_empty() || self.all.iter().any(|it| it.is_required)
    }

    /// True if something may be missing at this output.
    pub fn may_lack(&self, of: &str, output: &str) -> bool {
        let mut own = self.all.iter().map(|it| &it.question).filter(|it| *it.of == *of);
        own.any(|question| question.concerns(Deviation::Shortfall, Some(output)))
    }

    /// Returns those that keep the check from passing.
    pub fn report(&self) -> Vec<report::Question> {
        let why = "the program reads that topic, and has no sample for it";
        let unsampled = self.unsampled.iter();
        let unsampled = unsampled.map(|(of, topic)| {
            to_report(&Question::untested(of, Untested::Input(topic), why), &[])
        });
        let asked = self.all.iter().filter(|asked| asked.is_required);
        asked.map(|asked| to_report(&asked.question, &asked.under)).chain(unsampled).collect()
    }

    /// Returns those of them that need no fault. A topic without a sample is not one: a fault may yet make a program send to it.
    pub fn early(&self) -> impl Iterator<Item = report::Question> {
        let is_early = |asked: &&Asked| asked.is_required && asked.under.iter().all(Vec::is_empty);
        self.all.iter().filter(is_early).map(|asked| to_report(&asked.question, &asked.under))
    }

    /// Describes the others, which concern only claims that are not required.
    pub fn notes(&self) -> impl Iterator<Item = String> {
        let is_listed = |note: &Asked| {
            self.all.iter().any(|it| it.is_required && it.question.answer == note.question.answer)
        };
        let others = self.all.iter().filter(move |it| !is_listed(it));
        others.map(|Asked { question, .. }| format!("{}: {}", question.of, question.what))
    }
}

fn to_report(question: &Question, under: &[Vec<Fault>]) -> report::Question {
    report::Question {
        kind: question.about.map_or(QuestionKind::Untested, |_| QuestionKind::Difference),
        of: question.of.to_string(),
        subject: question.of.to_string(),
        what: question.what.split_whitespace().collect::<Vec<_>>().join(" "),
        under: under.iter().map(|faults| condition(faults)).collect(),
        answer: question.answer.clone(),
        command: None,
    }
}
