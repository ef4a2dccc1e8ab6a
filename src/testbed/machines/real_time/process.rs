//! An ordinary process or a container that takes the place of a simulated client.

use std::{
    ffi::OsString,
    future::poll_fn,
    io::{self, Read},
    net::{Ipv4Addr, TcpListener},
    os::unix::process::CommandExt as _,
    process::{Child, Command, Stdio},
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use retrial_env::{Address, BoxFuture, Env, Stream};
use retrial_kernel::{
    Observer, Output, OutputLimit, Program, Reaper, Termination, Writer, host_command,
};
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};

use super::{
    addresses::Ports,
    connection::{Connection, Moved},
    container::{Container, starts_container},
    handle::Handle,
    pace::TICK,
};
use crate::jvm_options::JAVA_TOOL_OPTIONS;

/// The default port of an HTTP service.
const HTTP: u16 = 80;

/// How long a client of the proxy may take to send its request line.
const FIRST_LINE: Duration = Duration::from_secs(1);

/// The most bytes of output that are read per poll.
const OUTPUT_AT_ONCE: usize = 64 << 10;

struct Process<'a> {
    env: &'a Env,
    observer: Arc<dyn Observer>,
    child: Child,
    handle: Handle,
    reaper: Option<Reaper>,
    printed: OutputLimit,
    /// A port for each broker, and the broker's own address.
    listeners: Vec<(TcpListener, Address)>,
    ports: Ports,
    /// The HTTP proxy through which programs reach services by name (`http_proxy`).
    proxy: TcpListener,
    /// Connections that are still being established in the simulated network.
    waiting: Vec<Waiting>,
    connections: Vec<Connection>,
    count: u64,
    shutdown_signal: Option<BoxFuture<'static, ()>>,
    is_shutting_down: bool,
}

struct Waiting {
    process: std::net::TcpStream,
    attempt: BoxFuture<'static, io::Result<Stream>>,
    is_kafka: bool,
    /// The bytes that the process has sent so far.
    begun: Vec<u8>,
    to: Address,
}

/// Runs a program as an ordinary process until it exits. Dropping the future kills its process group. `started`
/// receives the handle through which faults are applied.
pub async fn run(
    env: &Env,
    program: &Program,
    brokers: &[Address],
    observer: Arc<dyn Observer>,
    shutdown_signal: BoxFuture<'static, ()>,
    started: impl FnOnce(Handle),
) -> Termination {
    let mut process = match Process::start(env, program, brokers, observer, shutdown_signal) {
        Ok(process) => process,
        Err(error) => {
            let file = program.file.display();
            return Termination::Failed(format!("{file} could not be started: {error}"));
        }
    };
    started(process.handle.clone());
    loop {
        match poll_fn(|context| Poll::Ready(process.make_progress(context))).await {
            Ok(None) => env.clock.sleep_until(env.clock.now() + TICK).await,
            Ok(Some(ending)) => return ending,
            Err(error) => return Termination::Failed(error.to_string()),
        }
    }
}

fn listen() -> io::Result<TcpListener> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// Points a program at the HTTP proxy. A JVM ignores `http_proxy`, so it gets system properties.
fn add_proxy(environment: &mut Vec<(OsString, OsString)>, port: u16) {
    let given = environment.iter().find(|(name, _)| name == JAVA_TOOL_OPTIONS);
    let mut options = given.map(|(_, options)| options.clone()).unwrap_or_default();
    options.push(format!(" -Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort={port}"));
    environment.push((JAVA_TOOL_OPTIONS.into(), options));
    environment.push(("http_proxy".into(), format!("http://127.0.0.1:{port}").into()));
}

/// Builds the command. If a variable occurs twice, the later value wins.
fn command(
    program: &Program,
    container: Option<&Container>,
    environment: Vec<(OsString, OsString)>,
) -> Command {
    if let Some(container) = container {
        return container.run(&program.arguments, &environment);
    }
    let mut command = host_command(&program.file);
    command.args(&program.arguments).env_clear().envs(environment);
    command
}

impl<'a> Process<'a> {
    fn start(
        env: &'a Env,
        program: &Program,
        brokers: &[Address],
        observer: Arc<dyn Observer>,
        shutdown_signal: BoxFuture<'static, ()>,
    ) -> io::Result<Self> {
        let mut listeners = Vec::new();
        let mut ports = Ports::new();
        for broker in brokers {
            let listener = listen()?;
            ports.push((broker.host.clone(), listener.local_addr()?.port()));
            listeners.push((listener, broker.clone()));
        }
        let proxy = listen()?;
        let servers: Vec<String> =
            ports.iter().map(|(_, port)| format!("127.0.0.1:{port}")).collect();
        let mut environment = program.environment.clone();
        environment.push(("KAFKA_BOOTSTRAP_SERVERS".into(), servers.join(",").into()));
        add_proxy(&mut environment, proxy.local_addr()?.port());
        let container = starts_container(&program.file, &program.arguments)
            .then(|| Container::new(&program.file, &program.host));
        let child = command(program, container.as_ref(), environment)
            .current_dir(&program.directory)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .spawn()?;
        if let Some(output) = &child.stdout {
            fcntl_setfl(output, fcntl_getfl(output)? | OFlags::NONBLOCK)?;
        }
        if let Some(errors) = &child.stderr {
            fcntl_setfl(errors, fcntl_getfl(errors)? | OFlags::NONBLOCK)?;
        }
        let removal = container.as_ref().map(Container::removal).unwrap_or_default();
        Ok(Process {
            env,
            observer,
            handle: Handle { group: child.id(), container },
            reaper: Some(Reaper::spawn(child.id(), &removal)?),
            child,
            printed: OutputLimit::default(),
            listeners,
            ports,
            proxy,
            waiting: Vec::new(),
            connections: Vec::new(),
            count: 0,
            shutdown_signal: Some(shutdown_signal),
            is_shutting_down: false,
        })
    }

    /// Makes progress without blocking. Returns how the process ended, once it has.
    fn make_progress(&mut self, context: &mut Context<'_>) -> io::Result<Option<Termination>> {
        if let Some(shutdown_signal) = &mut self.shutdown_signal
            && shutdown_signal.as_mut().poll(context).is_ready()
        {
            self.shutdown_signal = None;
            self.is_shutting_down = true;
            self.handle.terminate();
        }
        // Check for exit before reading, so that its last lines are not missed.
        let status = self.child.try_wait()?;
        let has_printed = self.read_output();
        if let Some(excess) = self.printed.excess() {
            return Ok(Some(Termination::Failed(excess)));
        }
        self.accept()?;
        self.connect(context)?;
        let ports = &self.ports;
        let observer = &self.observer;
        self.connections.retain_mut(|connection| {
            let mut moved = Moved::default();
            let is_over = connection.make_progress(context, ports, &mut moved).is_err();
            if !moved.sent.is_empty() {
                observer.on_send(connection.number, &moved.sent);
            }
            if !moved.received.is_empty() {
                observer.on_receive(connection.number, &moved.received);
            }
            if is_over {
                observer.on_disconnect(connection.number);
            }
            !is_over
        });
        Ok(status.filter(|_| !has_printed).map(|status| match status.code() {
            _ if self.is_shutting_down => Termination::ShutDown,
            Some(code) => Termination::Exited(code),
            None => {
                use std::os::unix::process::ExitStatusExt as _;
                Termination::Killed(status.signal().unwrap_or(0))
            }
        }))
    }

    /// Forwards the available output to the observer. True if there was any.
    fn read_output(&mut self) -> bool {
        let normal = self.child.stdout.as_mut().map(available);
        let errors = self.child.stderr.as_mut().map(available);
        let mut has_printed = false;
        for (output, bytes) in [(Output::Stdout, normal), (Output::Stderr, errors)] {
            if let Some(bytes) = bytes.filter(|bytes| !bytes.is_empty()) {
                self.printed.add(&bytes);
                has_printed = true;
                self.observer.on_output(Writer::default(), output, &bytes);
            }
        }
        has_printed
    }

    fn accept(&mut self) -> io::Result<()> {
        for (listener, broker) in &self.listeners {
            while let Ok((process, _)) = listener.accept() {
                let attempt = self.env.network.connect(broker.clone());
                let to = broker.clone();
                self.waiting.push(Waiting {
                    process,
                    attempt,
                    is_kafka: true,
                    begun: Vec::new(),
                    to,
                });
            }
        }
        while let Ok((mut process, _)) = self.proxy.accept() {
            // The request line of a proxied request contains the full URL.
            process.set_nonblocking(false)?;
            let mut begun = vec![0; 4096];
            process.set_read_timeout(Some(FIRST_LINE))?;
            let Ok(read) = process.read(&mut begun) else { continue };
            begun.truncate(read);
            let Some(to) = service(&begun) else { continue };
            let attempt = self.env.network.connect(to.clone());
            self.waiting.push(Waiting { process, attempt, is_kafka: false, begun, to });
        }
        Ok(())
    }

    fn connect(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        for mut one in std::mem::take(&mut self.waiting) {
            match one.attempt.as_mut().poll(context) {
                Poll::Pending => self.waiting.push(one),
                // Dropping the socket closes the process's connection.
                Poll::Ready(Err(_)) => {}
                Poll::Ready(Ok(world)) => {
                    self.count += 1;
                    let mut connection =
                        Connection::new(self.count, one.process, world, one.is_kafka)?;
                    connection.begin(&one.begun);
                    self.observer.on_connect(self.count, &one.to);
                    self.connections.push(connection);
                }
            }
        }
        Ok(())
    }
}

impl Drop for Process<'_> {
    fn drop(&mut self) {
        drop(self.reaper.take());
        // It was killed, so this does not take long.
        let _ = self.child.wait();
    }
}

/// Reads what a non-blocking stream has available.
fn available(stream: &mut impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    // `WouldBlock` just means that there is no more yet.
    let _ = stream.take(OUTPUT_AT_ONCE as u64).read_to_end(&mut bytes);
    bytes
}

/// Returns the service that a request to a proxy names: `POST http://payments/charges HTTP/1.1`.
fn service(request: &[u8]) -> Option<Address> {
    let line = str::from_utf8(request).ok()?.lines().next()?;
    let (_, rest) = line.split_once("://")?;
    let authority = rest.split(['/', ' ']).next()?;
    let (host, port) = authority.split_once(':').unwrap_or((authority, ""));
    Some(Address::new(host, port.parse().unwrap_or(HTTP)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jvm_is_pointed_at_the_proxy_and_keeps_its_options() {
        let mut environment = vec![(JAVA_TOOL_OPTIONS.into(), "-Xmx1g".into())];
        add_proxy(&mut environment, 7);
        assert_eq!(environment[1].1, "-Xmx1g -Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort=7");
    }

    #[test]
    fn a_proxy_finds_the_service_in_the_first_line() {
        let at = |line: &str| service(line.as_bytes()).map(|address| address.to_string());
        assert_eq!(at("POST http://payments/charges HTTP/1.1\r\n").unwrap(), "payments:80");
        assert_eq!(at("GET http://stock:8080 HTTP/1.1\r\n").unwrap(), "stock:8080");
        assert_eq!(at("GET / HTTP/1.1\r\n"), None);
    }
}
