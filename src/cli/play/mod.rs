//! `retrial play`: an HTTP server on the loopback interface, whose page shows a cluster that the student can break.
//!
//! The text of the scenario is the only state, and the page has it. A click posts that text with an `edit`, and gets the new text
//! and its `controls` from `views`. Then the page asks for the run, which a `worker` makes. So `retrial run` repeats whatever the
//! page shows.
//!
//! The whole trial runs again after each click. The nemesis always has exactly one pending timer, and `[chaos]` ignores a `clicked`
//! step, so a click changes nothing before its time. The report's `picture` turns the model into tables over time, and the scripts
//! only draw those.

mod edit;
mod file;
#[cfg(test)]
mod tests;
mod views;
mod worker;

use std::io::{Cursor, Read};
use std::path::Path;

use anyhow::{Context, anyhow};
use retrial_report::viewer::playground;
use retrial_scenario::Scenario;
use serde_json::{Value, json};
use tiny_http::{Header, Method, Request, Response, Server};

use super::{args::Play, exit::Exit, lessons, scenarios, streams::Streams};
use file::{EditedFile, NO_PROGRAMS};
use views::Inspection;
use worker::Worker;

/// Protects against cross-site request forgery: another origin cannot send a custom header without a CORS preflight,
/// which this server never grants.
const CSRF_HEADER: &str = "X-Retrial";

/// The size limit of a request: two scenarios as JSON strings, in which escaping may double each character.
const MAX_BYTES: usize = 4 * Scenario::MAX_BYTES;

type HttpResponse = Response<Cursor<Vec<u8>>>;

pub(super) fn play(args: &Play, streams: &mut Streams) -> anyhow::Result<Exit> {
    let file = EditedFile::new(&args.file);
    if args.worker {
        return worker::respond(&file, streams);
    }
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
    let session = Session { file: &args.file, port, secret, worker: Worker::default() };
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

struct Session<'a> {
    /// The file of the command line.
    file: &'a Path,
    port: u16,
    /// The first segment of every path. Other users of this computer can reach the port, but do not know this.
    secret: String,
    worker: Worker,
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
        // A lesson links to the next by its number, as a further segment.
        let path = url.split('?').next().unwrap_or(url);
        let (given, action) = match path.rsplit_once('/') {
            Some(("", action)) => (self.file, action),
            Some((number, action)) => (Path::new(number.trim_start_matches('/')), action),
            None => return Ok(plain(404, "not found")),
        };
        if given != self.file && lessons::find(given).is_none() {
            return Ok(plain(404, "not found"));
        }
        let file = EditedFile::new(given);
        match (request.method(), action) {
            (Method::Get, "") => {
                let (text, exists) = (file.text()?, file.saved.exists());
                let file = json!({ "name": file.saved, "text": text, "exists": exists });
                Ok(respond(200, "text/html; charset=utf-8", &playground(&file)))
            }
            (Method::Post, "inspect") => {
                let request: Inspection = serde_json::from_str(&text)?;
                let language = views::language(&file, request.chinese)?;
                Ok(data(&views::inspect(&file, request, language.as_ref())?))
            }
            (Method::Post, "run") => {
                Ok(match self.worker.run(given, &serde_json::from_str(&text)?)? {
                    Some(run) => respond(200, "application/json", &run),
                    None => plain(409, "a run for another page has ended this one"),
                })
            }
            (Method::Post, "save") => Ok(data(&json!(file.save(serde_json::from_str(&text)?)?))),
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

fn data(value: &Value) -> HttpResponse {
    respond(200, "application/json", &value.to_string())
}
