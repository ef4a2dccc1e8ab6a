//! Tests how the user's files are read and replaced.
#![allow(clippy::disallowed_methods, reason = "real files")]

use std::fs;

use crate::{Scenario, replace_file};

#[test]
#[cfg(unix)]
fn a_replaced_file_keeps_its_links_and_its_permissions() {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    let directory = tempfile::tempdir().unwrap();
    let [file, link, usual] = ["file", "link", "usual"].map(|name| directory.path().join(name));
    let mode = |file: &std::path::Path| file.metadata().unwrap().permissions().mode() & 0o777;
    symlink("file", &link).unwrap();
    fs::write(&usual, "").unwrap();
    replace_file(&link, b"first").unwrap();
    assert_eq!(mode(&file), mode(&usual));
    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    let reader = fs::File::open(&file).unwrap();
    replace_file(&link, b"second").unwrap();
    assert_eq!((fs::read_to_string(&file).unwrap(), mode(&file)), ("second".into(), 0o640));
    assert_eq!(std::io::read_to_string(reader).unwrap(), "first", "it was not changed in place");
    assert!(link.is_symlink());
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 3);
    replace_file("/dev/null".as_ref(), b"third").unwrap();
}

#[test]
fn the_samples_of_a_scenario_are_read_as_they_were_saved() {
    let directory = tempfile::tempdir().unwrap();
    let samples = |bytes: &[u8]| {
        fs::write(directory.path().join("samples"), bytes).unwrap();
        let file = directory.path().join("s.toml").display().to_string();
        let text = "scenario = 1\ntopics.t = {}\nproducers.p = { topic = 't', samples = 'samples', records = 2 }";
        let scenario = Scenario::load("s", &file, text, &[]).map_err(|it| it.to_string())?;
        let samples = scenario.plan.producers["p"].samples.iter();
        Ok::<_, String>(Vec::from_iter(samples.map(|it| it.0.clone())))
    };
    let lines = "{\"n\": 1.10}\r\n\r\n{\"n\": \"é\"}\r\n";
    let utf16 = |bytes: fn(u16) -> [u8; 2]| {
        Vec::from_iter(format!("\u{feff}{lines}").encode_utf16().flat_map(bytes))
    };
    for bytes in [
        lines.into(),
        format!("\u{feff}{lines}").into(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
        [lines.as_bytes(), b"unused \xff"].concat(),
        "{\n  \"n\": 1.10\n}\n{\n  \"n\": \"é\"\n}".into(),
        "[\n  {\"n\": 1.10},\n  {\"n\": \"é\"}\n]".into(),
    ] {
        assert_eq!(samples(&bytes).unwrap(), [r#"{"n": 1.10}"#, r#"{"n": "é"}"#]);
    }
    assert!(samples(b"a\n\xff").unwrap_err().contains("samples:2: the line is not UTF-8"));
    assert!(samples(b"[\n{},\n]").unwrap_err().contains("samples:3: this is not JSON"));
}
