//! `retrial play`: an HTTP server on the loopback interface, whose page shows a cluster that the student can break.
//!
//! The text of the scenario is the only state, and the page has it. A click posts that text with an `edit`. The response has the
//! new text, its `controls` and its run. So `retrial run` repeats whatever the page shows.

mod controls;
mod edit;

use std::io::{Cursor, Read};
use std::path::Path;

use anyhow::{Context, anyhow};
use retrial_report::viewer::PageRun;
use retrial_report::{Origin, Report};
use retrial_scenario::Scenario;
use retrial_trial::run_trial;
use serde::Deserialize;
use serde_json::{Value, json};
use tiny_http::{Header, Method, Request, Response, Server};

use super::{
    args::Play, exercise, exit::Exit, lessons, page, scenarios, streams::Streams, sweep::threads,
};
use edit::Edit;

/// The page would otherwise be a way to run any command.
const NO_PROGRAMS: &str = "`retrial play` starts no real programs, servers or Apache Kafka. Use `retrial run FILE --html PAGE`";

/// Protects against cross-site request forgery: another origin cannot send a custom header without a CORS preflight,
/// which this server never grants.
const CSRF_HEADER: &str = "X-Retrial";

/// The size limit of a request: two scenarios as JSON strings, in which escaping may double each character.
const MAX_BYTES: usize = 4 * Scenario::MAX_BYTES;

type HttpResponse = Response<Cursor<Vec<u8>>>;

pub(super) fn play(args: &Play, streams: &mut Streams) -> anyhow::Result<Exit> {
    let saved = lessons::find(&args.file)
        .map_or(args.file.clone(), |it| format!("{}{}", it.name, scenarios::SUFFIX).into());
    let file = EditedFile { given: &args.file, saved: &saved };
    let first =
        Scenario::load("scenario", &file.current().display().to_string(), &file.text()?, &[]);
    anyhow::ensure!(!first.is_ok_and(|scenario| scenario.plan.needs_host()), NO_PROGRAMS);
    let server = Server::http(("127.0.0.1", args.port))
        .map_err(|error| anyhow!("failed to listen on port {}: {error}", args.port))?;
    let address = server.server_addr();
    let secret = secret()?;
    streams.print(&format!(
        "http://{address}/{secret}/ shows {}. Open it in a browser, and press Ctrl-C to stop.\n",
        scenarios::name(file.current())
    ))?;
    streams.out.flush()?;
    let port = server.server_addr().to_ip().map_or(0, |address| address.port());
    let session = Session { file, port, secret };
    // One thread per request, so that a slow reader of one response does not block the next.
    std::thread::scope(|scope| {
        loop {
            let mut request = server.recv().context("failed to accept a request")?;
            let session = &session;
            scope.spawn(move || {
                let response = session.handle(&mut request);
                let response = response.unwrap_or_else(|error| plain(400, &format!("{error:#}")));
                // The browser closes the connection if the text has changed in the meantime.
                let _ = request.respond(response);
            });
        }
    })
}

/// Returns 128 random bits in hexadecimal.
fn secret() -> anyhow::Result<String> {
    let bytes = retrial_scenario::read_head(Path::new("/dev/urandom"), 16)?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

fn read(file: &Path) -> anyhow::Result<String> {
    let bytes = scenarios::source(file)?;
    let text = String::from_utf8(bytes);
    text.with_context(|| format!("{} is not UTF-8", file.display()))
}

/// A lesson is saved as a copy in the current directory, which then takes its place.
struct EditedFile<'a> {
    given: &'a Path,
    saved: &'a Path,
}

impl EditedFile<'_> {
    fn current(&self) -> &Path {
        if self.saved.exists() { self.saved } else { self.given }
    }

    /// Returns the text as the page has it.
    fn text(&self) -> anyhow::Result<String> {
        let text = read(self.current())?.replace("\r\n", "\n");
        match lessons::find(self.current()) {
            Some(_) => edit::for_playing(&text),
            None => Ok(text),
        }
    }
}

struct Session<'a> {
    file: EditedFile<'a>,
    port: u16,
    /// The first segment of every path. Other users of this computer can reach the port, but do not know this.
    secret: String,
}

/// The body of a request for a run.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Trial {
    text: String,
    edit: Option<Edit>,
    /// By default the first seed of an exercise, or else that of the file.
    seed: Option<u64>,
}

impl Session<'_> {
    fn handle(&self, request: &mut Request) -> anyhow::Result<HttpResponse> {
        let url = request.url().to_owned();
        let Some(url) = self.after_secret(&url).filter(|_| self.is_from_page(request)) else {
            return Ok(plain(403, "open the address that `retrial play` has printed"));
        };
        let mut text = String::new();
        request.as_reader().take(MAX_BYTES as u64 + 1).read_to_string(&mut text)?;
        if text.len() > MAX_BYTES {
            return Ok(plain(413, "the text is too long for a scenario"));
        }
        match (request.method(), url) {
            (Method::Get, "/") => self.page(),
            (Method::Post, "/run") => self.run(serde_json::from_str(&text)?),
            (Method::Post, "/judge") => self.judge(&text),
            (Method::Post, "/save") => self.save(&text),
            _ => Ok(plain(404, "not found")),
        }
    }

    /// Returns the rest of a URL that begins with the secret. The time taken does not reveal how much of it was right.
    fn after_secret<'u>(&self, url: &'u str) -> Option<&'u str> {
        let (given, rest) = url.strip_prefix('/')?.split_at_checked(self.secret.len())?;
        let pairs = given.bytes().zip(self.secret.bytes());
        (pairs.fold(0, |difference, (one, two)| difference | (one ^ two)) == 0).then_some(rest)
    }

    /// False for a request from another site, whether through DNS rebinding (a foreign `Host`) or from a foreign page.
    fn is_from_page(&self, request: &Request) -> bool {
        // Browsers omit the default port.
        let host = header(request, "Host").unwrap_or_default();
        let (name, port) = host.split_once(':').unwrap_or((host, "80"));
        let is_here = ["127.0.0.1", "localhost"].contains(&name) && port == self.port.to_string();
        is_here && (*request.method() == Method::Get || header(request, CSRF_HEADER).is_some())
    }

    /// Loads a text that the page has sent. Every trial comes from here. The error lists the problems.
    fn load(&self, text: &str) -> Result<Scenario, Vec<Value>> {
        let (name, shown) =
            (scenarios::name(self.file.saved), self.file.saved.display().to_string());
        let scenario =
            Scenario::load(&name, &shown, text, &[]).map_err(|problems| problems.to_json())?;
        match scenario.plan.needs_host() {
            true => Err(vec![json!({ "line": 1, "column": 1, "message": NO_PROGRAMS })]),
            false => Ok(scenario),
        }
    }

    fn page(&self) -> anyhow::Result<HttpResponse> {
        let text = self.file.text()?;
        // A file with errors opens too, so that they can be corrected.
        let scenario = self.load(&text).or_else(|_| self.load("scenario = 1"));
        let scenario = scenario.map_err(|problems| anyhow!("{problems:?}"))?;
        let file =
            json!({ "name": self.file.saved, "text": text, "exists": self.file.saved.exists() });
        Ok(respond(200, "text/html; charset=utf-8", &page::frame(&scenario).playground(file)))
    }

    /// Saves the file, unless it has changed on disk since the page loaded it. `body` is a JSON array of the old and
    /// the new text.
    fn save(&self, body: &str) -> anyhow::Result<HttpResponse> {
        let [before, after]: [String; 2] =
            serde_json::from_str(body).context("expected an array of two strings")?;
        let now = read(self.file.current())?;
        if self.file.text()? != before {
            return Ok(plain(409, "not saved: the file has changed on disk. Reload the page"));
        }
        // Browsers normalise line endings to LF.
        let ends = if now.contains("\r\n") { "\r\n" } else { "\n" };
        scenarios::write(self.file.saved, &after.replace('\n', ends))?;
        Ok(plain(200, "saved"))
    }

    /// Applies the edit, and runs the scenario without its variants.
    fn run(&self, Trial { text, edit, seed }: Trial) -> anyhow::Result<HttpResponse> {
        let text = match edit {
            Some(edit) => edit.apply(&text)?,
            None => text,
        };
        let scenario = match self.load(&text) {
            Ok(scenario) => scenario,
            Err(problems) => return Ok(data(422, &json!({ "text": text, "problems": problems }))),
        };
        let exercise = scenario.exercise.as_ref();
        let seed = seed
            .or_else(|| exercise?.order(&scenario.seeds).next())
            .unwrap_or(scenario.plan.run.seed);
        let origin = Origin {
            file: scenario.file.clone(),
            variants: scenario.variants.len(),
            ..Origin::default()
        };
        let report = Report::new(run_trial(&scenario.plan, None, seed));
        let run = PageRun { report: &report, origin: &origin, about: None, messages: &[] };
        let exercise = exercise.map(|exercise| {
            json!({ "hints": exercise.hints, "takeaway": exercise.takeaway, "hasSteps": exercise.may_change.iter().any(|key| key == "step") })
        });
        Ok(data(
            200,
            &json!({
                "text": text,
                "run": run.for_playground(),
                "controls": controls::of(&scenario),
                "hasSteps": !scenario.plan.steps.is_empty() || scenario.plan.chaos.is_some(),
                "exercise": exercise,
            }),
        ))
    }

    /// Returns the seed on which an exercise fails, or null if it is solved.
    fn judge(&self, text: &str) -> anyhow::Result<HttpResponse> {
        let scenario = self.load(text).ok().filter(|scenario| scenario.exercise.is_some());
        let scenario = scenario.context("the file is no valid exercise")?;
        let failure = exercise::first_failure(&scenario, threads(None));
        Ok(data(200, &json!({ "failure": failure, "seeds": scenario.seeds.count() })))
    }
}

fn header<'r>(request: &'r Request, name: &'static str) -> Option<&'r str> {
    let found = request.headers().iter().find(|header| header.field.equiv(name));
    found.map(|header| header.value.as_str())
}

fn respond(status: u16, kind: &str, body: &str) -> HttpResponse {
    let kind = Header::from_bytes("Content-Type", kind).expect("a valid header");
    Response::from_data(body.as_bytes()).with_status_code(status).with_header(kind)
}

fn plain(status: u16, text: &str) -> HttpResponse {
    respond(status, "text/plain; charset=utf-8", text)
}

fn data(status: u16, value: &Value) -> HttpResponse {
    respond(status, "application/json", &value.to_string())
}
