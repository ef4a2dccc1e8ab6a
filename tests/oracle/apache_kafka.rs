//! Starts Apache Kafka, to record its responses and to benchmark it.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::{fs, path::Path, time::Duration};

use tempfile::TempDir;

/// Formats a directory and starts one node in it, with the jars in `jars` and these settings. Returns its process, the
/// directory, which has the data in `data`, and the address for clients once it serves them.
pub fn start(jars: &Path, listener: &str, settings: &[(&str, &str)]) -> (Child, TempDir, String) {
    let directory = tempfile::tempdir().expect("a directory for temporary files");
    let [port, controller] = [(); 2].map(|()| free_port());
    let mut lines = vec![
        "process.roles=broker,controller".into(),
        "node.id=1".into(),
        format!("controller.quorum.bootstrap.servers=127.0.0.1:{controller}"),
        format!("listeners={listener}://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}"),
        "controller.listener.names=CONTROLLER".into(),
        format!("inter.broker.listener.name={listener}"),
        format!("listener.security.protocol.map=CONTROLLER:PLAINTEXT,{listener}:{listener}"),
        format!("log.dirs={}", directory.path().join("data").display()),
        "sasl.mechanism.inter.broker.protocol=PLAIN".into(),
    ];
    lines.extend(settings.iter().map(|(name, value)| format!("{name}={value}")));
    let properties = directory.path().join("server.properties");
    fs::write(&properties, lines.join("\n")).expect("the directory is writable");
    let java = |class: &str, arguments: &[&str]| {
        let log = fs::File::create(directory.path().join("log")).expect("it is writable");
        let mut command = Command::new("java");
        command.arg("-Xmx1g").arg("-cp").arg(jars.join("*")).arg(class).args(arguments);
        command.arg(&properties).stdin(Stdio::null()).stdout(log);
        command
    };
    let format = ["format", "--standalone", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c"];
    let formatted = java("kafka.tools.StorageTool", &format).status().expect("Java starts");
    assert!(formatted.success(), "Apache Kafka does not format its directory");
    let mut kafka = java("kafka.Kafka", &[]).spawn().expect("Java starts");
    let address = format!("127.0.0.1:{port}");
    while TcpStream::connect(&address).is_err() {
        let ended = kafka.try_wait().expect("it is a child");
        assert!(ended.is_none(), "Apache Kafka does not start");
        std::thread::sleep(Duration::from_millis(100));
    }
    (kafka, directory, address)
}

fn free_port() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    listener.local_addr().expect("it is bound").port()
}
