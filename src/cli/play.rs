//! `retrial play`: an HTTP server on the loopback interface, whose page shows a scenario's text next to its run.
//!
//! After every edit the page posts the text, or the changed settings of a game. The response is a page like that of
//! `run --html`, or the errors in the file.

use std::io::{Cursor, Read};
use std::{ops::RangeInclusive, path::Path, sync::Arc};

use anyhow::{Context, anyhow};
use retrial_env::Lock;
use retrial_report::viewer::{editor, game_page};
use retrial_report::{Origin, Tally, as_expected};
use retrial_scenario::{Game, Problems, Scenario, settings_of};
use retrial_trial::{Job, sweep};
use retrial_verdicts::Trial;
use serde_json::{Value, json};
use tiny_http::{Header, Method, Request, Response, Server};

use super::consent::Consent;
use super::page::{page, run_all};
use super::{
    args::Play, exit::Exit, lessons, scenarios, secrets, streams::Streams, sweep::threads,
};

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
    let first = read(file.current())?;
    let server = Server::http(("127.0.0.1", args.port))
        .map_err(|error| anyhow!("failed to listen on port {}: {error}", args.port))?;
    let address = server.server_addr();
    let secret = secret()?;
    streams.print(&format!(
        "http://{address}/{secret}/ shows {}. Press Ctrl-C to stop.\n",
        file.current().display()
    ))?;
    streams.out.flush()?;
    let mut session = Session {
        file,
        port: server.server_addr().to_ip().map_or(0, |it| it.port()),
        secret,
        consent: streams.consent.clone(),
        first,
        game: None,
    };
    session.game = session.load(&session.first).ok().and_then(|scenario| scenario.game);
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
    let bytes = scenarios::read(Path::new("/dev/urandom"), 16)?;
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
}

struct Session<'a> {
    file: EditedFile<'a>,
    port: u16,
    /// The first segment of every path. Other users of this computer can reach the port, but do not know this.
    secret: String,
    consent: Consent,
    /// The file's text at startup, to which a game's changes apply.
    first: String,
    game: Option<Game>,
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
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        match (request.method(), path) {
            (Method::Get, "/") => self.page(),
            (Method::Post, "/run") => self.run(&text, number(query, "seed")?),
            (Method::Post, "/seeds") => {
                let first = number(query, "first")?;
                let last = number(query, "last")?;
                self.seeds(&text, first.unwrap_or(1)..=last.unwrap_or(1))
            }
            (Method::Post, "/save") if self.game.is_none() => self.save(&text),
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

    /// Loads the text that the page sent. In a game, that is the changed settings, one per line.
    fn load(&self, text: &str) -> Result<Scenario, Problems> {
        let shown = self.file.current().display().to_string();
        let name = scenarios::name(self.file.current());
        if self.game.is_none() {
            return Scenario::load(&name, &shown, text, &[]);
        }
        let changes: Vec<String> = text.lines().map(str::to_owned).collect();
        Scenario::load(&name, &shown, &self.first, &changes)
    }

    fn page(&self) -> anyhow::Result<HttpResponse> {
        let Some(game) = self.game else {
            let text = read(self.file.current())?.replace("\r\n", "\n");
            return Ok(html(&editor(&json!({ "file": self.file.saved, "text": text }))));
        };
        let scenario = self.load("").map_err(|_| anyhow!("the file has errors"))?;
        let settings = settings_of(&self.first)?;
        Ok(html(&game_page(&json!({
            "title": scenario.title,
            "summary": scenario.summary,
            "settings": settings,
            "changes": game.changes,
            "first": scenario.seeds.start(),
            "last": scenario.seeds.end(),
        }))))
    }

    /// Saves the file, unless it has changed on disk since the page loaded it. `body` is a JSON array of the old and
    /// the new text.
    fn save(&self, body: &str) -> anyhow::Result<HttpResponse> {
        let [before, after]: [String; 2] =
            serde_json::from_str(body).context("expected an array of two strings")?;
        let now = read(self.file.current())?;
        if now.replace("\r\n", "\n") != before {
            return Ok(plain(409, "not saved: the file has changed on disk. Reload the page"));
        }
        // Browsers normalise line endings to LF.
        let ends = if now.contains("\r\n") { "\r\n" } else { "\n" };
        scenarios::write(self.file.saved, &after.replace('\n', ends))?;
        Ok(plain(200, "saved"))
    }

    /// Runs the scenario and its variants, or only the base scenario with the given seed.
    fn run(&self, text: &str, seed: Option<u64>) -> anyhow::Result<HttpResponse> {
        let mut scenario = match self.load(text) {
            Ok(scenario) => scenario,
            Err(problems) => return Ok(data(422, &Value::Array(problems.to_json()))),
        };
        if let Err(error) = self.consent.admit_all(&mut scenario) {
            return Ok(data(
                422,
                &json!([{ "line": 1, "column": 1, "message": error.to_string() }]),
            ));
        }
        let file = self.file.current().display().to_string();
        let origin = Origin {
            file,
            overrides: Vec::new(),
            variants: scenario.variants.len(),
            env: self.consent.given.names(),
        };
        // Each edit shows its result at once, and may change the answer.
        scenario.predict = None;
        let page = page(&scenario, &origin, &run_all(&scenario, seed), &[], None);
        Ok(html(&secrets::mask_file(&page)))
    }

    /// Runs these seeds, and returns the failing ones with their reasons.
    fn seeds(&self, text: &str, seeds: RangeInclusive<u64>) -> anyhow::Result<HttpResponse> {
        let Ok(mut scenario) = self.load(text) else {
            return Ok(plain(422, "the file has errors"));
        };
        self.consent.admit_all(&mut scenario)?;
        let failed = failures(&scenario, seeds);
        let failed = failed.iter().map(|(seed, why)| json!({ "seed": seed, "why": why }));
        Ok(data(200, &Value::Array(failed.collect())))
    }
}

fn header<'r>(request: &'r Request, name: &'static str) -> Option<&'r str> {
    let found = request.headers().iter().find(|header| header.field.equiv(name));
    found.map(|header| header.value.as_str())
}

/// Returns a numeric parameter of a query string such as `first=1&last=50`.
fn number(query: &str, key: &str) -> anyhow::Result<Option<u64>> {
    let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let value = pairs.find(|(name, _)| *name == key).map(|(_, value)| value.parse());
    value.transpose().with_context(|| format!("`{key}` is not a number"))
}

fn respond(status: u16, kind: &str, body: &str) -> HttpResponse {
    let kind = Header::from_bytes("Content-Type", kind).expect("a valid header");
    Response::from_data(body.as_bytes()).with_status_code(status).with_header(kind)
}

fn plain(status: u16, text: &str) -> HttpResponse {
    respond(status, "text/plain; charset=utf-8", text)
}

fn html(text: &str) -> HttpResponse {
    respond(200, "text/html; charset=utf-8", text)
}

fn data(status: u16, value: &Value) -> HttpResponse {
    respond(status, "application/json", &value.to_string())
}

/// Returns why the trial failed, one reason per line.
fn reason(trial: &Trial) -> String {
    let mut tally = Tally::new(Arc::clone(&trial.plan), None);
    tally.add(trial);
    tally.first_failure.map_or(String::new(), |failure| failure.lines.join("\n"))
}

/// Runs these seeds in parallel. Returns the failing ones in ascending order, each with its reasons.
fn failures(scenario: &Scenario, seeds: RangeInclusive<u64>) -> Vec<(u64, String)> {
    let jobs: Vec<Job> =
        seeds.map(|seed| Job { plan: Arc::clone(&scenario.plan), variant: None, seed }).collect();
    let failed = Lock::new(Vec::new());
    sweep(&jobs, threads(None), Job::run, |_, trial| {
        if !as_expected(trial) {
            let failure = (trial.seed, reason(trial));
            failed.lock().push(failure);
        }
    });
    let mut failed = failed.into_inner();
    failed.sort();
    failed
}
