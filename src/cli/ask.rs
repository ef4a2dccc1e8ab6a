//! `run --ask`: asks for a prediction before a lesson runs, because people remember what they guessed wrong.

use std::io;

use retrial_scenario::Prediction;

use super::streams::Streams;

/// Prompts until the input is the number of an option. Returns `None` at end of input.
pub(super) fn ask(predict: &Prediction, streams: &mut Streams) -> io::Result<Option<usize>> {
    streams.print(&format!("    {}\n", predict.ask))?;
    for (index, option) in predict.options.iter().enumerate() {
        streams.print(&format!("      {}) {option}\n", index + 1))?;
    }
    loop {
        streams.print("    your answer: ")?;
        streams.out.flush()?;
        let mut line = String::new();
        if streams.input.read_line(&mut line)? == 0 {
            streams.print("\n")?;
            return Ok(None);
        }
        match line.trim().parse() {
            Ok(answer) if (1..=predict.options.len()).contains(&answer) => {
                streams.print("\n")?;
                return Ok(Some(answer));
            }
            _ => streams
                .print(&format!("    enter a number from 1 to {}\n", predict.options.len()))?,
        }
    }
}

/// Returns the sentence that compares the prediction with the correct answer.
pub(super) fn compare(predict: &Prediction, answer: usize) -> String {
    let said = &predict.options[answer - 1];
    if answer == predict.answer {
        format!("\n    You said {said}, which is correct.\n")
    } else {
        format!("\n    You said {said}. The answer is {}.\n", predict.options[predict.answer - 1])
    }
}
