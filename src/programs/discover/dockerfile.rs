//! The command that a service gets from its Dockerfile.

use parse_dockerfile::{Command as Arguments, Instruction, Stage};
use retrial_plan::Command;
use retrial_scenario::Build;

/// The `ENTRYPOINT` and the `CMD` of an image, in exec form. Those of a base image are not known.
#[derive(Default)]
pub(super) struct Image {
    pub entrypoint: Command,
    pub command: Command,
}

impl Image {
    /// `text` is the Dockerfile of the build.
    pub fn of(build: &Build, text: &str) -> Result<Image, String> {
        let name = build.dockerfile.display();
        let file = parse_dockerfile::parse(text).map_err(|error| format!("{name}: {error}"))?;
        let stages = Vec::from_iter(file.stages());
        let last = match &build.target {
            Some(target) => named(&stages, target),
            None => stages.len().checked_sub(1),
        };
        let last = last.ok_or_else(|| format!("{name} lacks the stage that `target` names"))?;
        Ok(Image::of_last(&stages[..=last]))
    }

    fn of_last(stages: &[Stage<'_, '_>]) -> Image {
        let mut chain = Vec::from_iter(std::iter::successors(Some(stages.len() - 1), |index| {
            named(&stages[..*index], &stages[*index].from.image.value)
        }));
        chain.reverse();
        let mut image = Image::default();
        for index in chain {
            let (mut entrypoint, mut command) = (None, None);
            for instruction in stages[index].instructions {
                match instruction {
                    Instruction::Entrypoint(it) => entrypoint = Some(words(&it.arguments)),
                    Instruction::Cmd(it) => command = Some(words(&it.arguments)),
                    _ => {}
                }
            }
            // An entry point discards the command of the stage that it builds on.
            if let Some(entrypoint) = entrypoint {
                image = Image { entrypoint, command: Vec::new() };
            }
            image.command = command.unwrap_or(image.command);
        }
        image
    }
}

fn named(stages: &[Stage<'_, '_>], name: &str) -> Option<usize> {
    stages.iter().rposition(|stage| {
        stage.from.as_.as_ref().is_some_and(|(_, own)| own.value.eq_ignore_ascii_case(name))
    })
}

fn words(arguments: &Arguments<'_>) -> Command {
    match arguments {
        Arguments::Exec(words) => words.value.iter().map(|word| word.value.to_string()).collect(),
        Arguments::Shell(line) => {
            ["sh", "-c", &line.value.replace('\r', "")].map(String::from).into()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stage_inherits_the_command_of_the_stage_that_it_builds_on() {
        let text = "FROM python AS base\nCMD [\"python\", \\\n# the worker\n \"a.py\"]\nFROM base AS shell\nENTRYPOINT run $X\n\
                    FROM base\nRUN <<END\nCMD wrong\nEND\n";
        let of = |target: Option<&str>| {
            let (inline, target) = (None, target.map(Into::into));
            let build =
                Build { context: ".".into(), dockerfile: "Dockerfile".into(), inline, target };
            Image::of(&build, text)
                .map(|image| [image.entrypoint, image.command].concat().join("|"))
        };
        assert_eq!(of(None).unwrap(), "python|a.py");
        assert_eq!(of(Some("shell")).unwrap(), "sh|-c|run $X");
        assert_eq!(of(Some("none")).unwrap_err(), "Dockerfile lacks the stage that `target` names");
    }
}
