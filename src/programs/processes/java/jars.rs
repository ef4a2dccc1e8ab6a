//! Reads jars, and turns a command into one whose classes a class archive can hold: those in plain jars at the beginning of
//! the class path.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, BufReader, Read as _, Write as _},
    path::{Path, PathBuf},
};

use retrial_kernel::backdate;
use zip::{CompressionMethod, ZipArchive, ZipWriter, result::ZipResult, write::SimpleFileOptions};

const MANIFEST: &str = "META-INF/MANIFEST.MF";
const MAX_MANIFEST_BYTES: u64 = 1 << 20;
/// The most bytes of the libraries in one jar.
const MAX_UNPACKED_BYTES: u64 = 4 << 30;
/// The most jars that one class path leads to.
const MAX_JARS: usize = 5_000;

/// The jar with the classes of an unpacked application.
pub(super) const APPLICATION: &str = "application.jar";

/// What only Spring Boot's launcher needs.
const OF_LAUNCHER: [&str; 3] = [
    "BOOT-INF/",
    "org/springframework/boot/loader/",
    "META-INF/services/java.nio.file.spi.FileSystemProvider",
];

type Jar = ZipArchive<BufReader<File>>;

fn open(file: &Path) -> ZipResult<Jar> {
    ZipArchive::new(BufReader::new(File::open(file)?))
}

/// Returns the main attributes of a jar's manifest, in which a line that begins with a space continues the one before.
fn manifest(jar: &mut Jar) -> BTreeMap<String, String> {
    let mut text = String::new();
    let _ =
        jar.by_name(MANIFEST).map(|entry| entry.take(MAX_MANIFEST_BYTES).read_to_string(&mut text));
    let text = text.replace('\r', "").replace("\n ", "");
    let lines = text.lines().take_while(|line| !line.is_empty());
    lines
        .filter_map(|line| line.split_once(": "))
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

/// Returns these jars and all that their manifests add to the class path; `None` if one cannot be told.
pub(super) fn with_listed(mut open_jars: Vec<PathBuf>) -> Option<Vec<PathBuf>> {
    let (mut seen, mut all) = (BTreeSet::new(), Vec::new());
    while let Some(file) = open_jars.pop() {
        if !seen.insert(file.canonicalize().unwrap_or_else(|_| file.clone())) {
            continue;
        }
        let listed = open(&file)
            .ok()
            .and_then(|mut jar| manifest(&mut jar).remove("Class-Path"))
            .unwrap_or_default();
        // Those are URLs.
        if listed.contains(['%', ':']) || seen.len() > MAX_JARS {
            return None;
        }
        open_jars.extend(listed.split_whitespace().map(|name| file.with_file_name(name)));
        all.push(file);
    }
    Some(all)
}

/// True for an executable jar of Spring Boot with the usual launcher, whose libraries are jars within it.
pub(super) fn is_spring_boot(file: &Path) -> bool {
    open(file).is_ok_and(|mut jar| {
        let attributes = manifest(&mut jar);
        let is_launcher = |class: &String| {
            class.starts_with("org.springframework.boot.loader.") && class.ends_with(".JarLauncher")
        };
        attributes.get("Main-Class").is_some_and(is_launcher)
            && attributes.contains_key("Start-Class")
            && !attributes.contains_key("Class-Path")
            && jar.file_names().flatten().any(|name| name.starts_with("BOOT-INF/classes/"))
    })
}

/// Writes the libraries of such a jar to a directory, and the rest to [`APPLICATION`], which lists them in their order. That
/// is the layout of Spring Boot's own `-Djarmode=tools extract`, which only versions from 3.3 on have.
pub(super) fn unpack(file: &Path, directory: &Path) -> ZipResult<()> {
    let mut jar = open(file)?;
    let mut application =
        ZipWriter::new(io::BufWriter::new(File::create(directory.join(APPLICATION))?));
    let (mut libraries, mut names, mut allowed) = (Vec::new(), BTreeSet::new(), MAX_UNPACKED_BYTES);
    fs::create_dir(directory.join("lib"))?;
    for index in 0..jar.len() {
        let name = jar.by_index_raw(index)?.name()?.into_owned();
        let own = name.strip_prefix("BOOT-INF/classes/").unwrap_or(&name);
        if let Some(library) =
            name.strip_prefix("BOOT-INF/lib/").filter(|library| library.ends_with(".jar"))
        {
            // It is a part of a URL, and must not lead out of the directory.
            let library =
                library.replace(|it: char| !it.is_ascii_alphanumeric() && !"._-".contains(it), "_");
            let copy = directory.join("lib").join(&library);
            allowed -=
                io::copy(&mut jar.by_index(index)?.take(allowed), &mut File::create_new(&copy)?)?;
            backdate(&copy)?;
            libraries.push(format!("lib/{library}"));
        } else if !["", MANIFEST].contains(&own)
            && !OF_LAUNCHER.iter().any(|prefix| name.starts_with(prefix) && own == name)
            && !is_signature(own)
            && names.insert(own.to_owned())
        {
            application.raw_copy_file_rename(jar.by_index_raw(index)?, own)?;
        }
    }
    let mut attributes = manifest(&mut jar);
    let main = attributes.remove("Start-Class").unwrap_or_default();
    attributes.extend([("Main-Class".into(), main), ("Class-Path".into(), libraries.join(" "))]);
    application.start_file(
        MANIFEST,
        SimpleFileOptions::DEFAULT.compression_method(CompressionMethod::Stored),
    )?;
    for (name, value) in attributes {
        // A line has at most 72 bytes.
        let line = format!("{name}: {value}\n");
        application.write_all(&line.as_bytes().chunks(70).collect::<Vec<_>>().join(&b"\n "[..]))?;
    }
    application.finish()?.flush()?;
    Ok(backdate(&directory.join(APPLICATION))?)
}

/// True for the signature of a jar, which would not fit its new manifest.
fn is_signature(name: &str) -> bool {
    name.starts_with("META-INF/")
        && [".SF", ".RSA", ".DSA", ".EC"].iter().any(|extension| name.ends_with(extension))
}

/// Returns a class path with its directories last; `None` if one of them has a resource that a jar has too, because the order
/// decides which is found. `folder` is the working directory.
pub(super) fn with_directories_last(class_path: &str, folder: &Path) -> Option<String> {
    let (directories, others): (Vec<_>, Vec<_>) =
        class_path.split(':').partition(|entry| folder.join(entry).is_dir());
    let jars = others.iter().flat_map(|entry| match entry.strip_suffix('*') {
        Some(parent) => fs::read_dir(folder.join(parent))
            .into_iter()
            .flatten()
            .flatten()
            .map(|file| file.path())
            .collect(),
        None => vec![folder.join(entry)],
    });
    let is_resource = |path: PathBuf| {
        path.is_file()
            || fs::read_dir(path)
                .is_ok_and(|entries| entries.flatten().any(|entry| entry.path().is_file()))
    };
    let is_shadowed = |name: &str| {
        directories.iter().any(|directory| is_resource(folder.join(directory).join(name)))
    };
    // Nearly every jar has the others, so no program can rely on which it gets.
    let matters = |name: &str| {
        ![MANIFEST, "META-INF/", "/"].contains(&name)
            && !["LICENSE", "NOTICE", "README"].iter().any(|it| name.starts_with(it))
    };
    for file in with_listed(jars.filter(|_| !directories.is_empty()).collect())? {
        let jar = match open(&file) {
            Ok(jar) => jar,
            // A manifest may list a directory too.
            Err(_) if file.is_dir() => return None,
            Err(_) => continue,
        };
        if jar.file_names().flatten().any(|name| matters(&name) && is_shadowed(&name)) {
            return None;
        }
    }
    Some([others, directories].concat().join(":"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write_jar(file: &Path, entries: &[(&str, &str)]) {
        let mut jar = ZipWriter::new(File::create(file).unwrap());
        for (name, text) in entries {
            jar.start_file(name, SimpleFileOptions::DEFAULT).unwrap();
            jar.write_all(text.as_bytes()).unwrap();
        }
        jar.finish().unwrap();
    }

    #[test]
    fn an_unpacked_jar_keeps_the_order_of_its_libraries_and_stays_in_its_directory() {
        let directory = tempfile::tempdir().unwrap();
        let (file, long) =
            (directory.path().join("fat.jar"), format!("BOOT-INF/lib/{}.jar", "z".repeat(90)));
        let launcher = "Main-Class: org.springframework.boot.loa\r\n der.launch.JarLauncher\r\nStart-Class: shop.Main\r\n";
        let classes = [
            ("BOOT-INF/classes/shop/Main.class", "own"),
            ("org/springframework/boot/loader/Launcher.class", ""),
        ];
        write_jar(
            &file,
            &[
                [(MANIFEST, launcher), (&long, "z")],
                classes,
                [("BOOT-INF/lib/../../a.jar", "a"), ("META-INF/info", "")],
            ]
            .concat(),
        );
        assert!(is_spring_boot(&file));
        unpack(&file, directory.path()).unwrap();
        let mut jar = open(&directory.path().join(APPLICATION)).unwrap();
        assert_eq!(
            Vec::from_iter(jar.file_names().flatten()),
            ["shop/Main.class", "META-INF/info", MANIFEST]
        );
        let attributes = manifest(&mut jar);
        assert_eq!(attributes["Main-Class"], "shop.Main");
        assert_eq!(
            attributes["Class-Path"],
            format!("{} lib/.._.._a.jar", &long["BOOT-INF/".len()..])
        );
        assert!(!is_spring_boot(&directory.path().join(APPLICATION)));
    }

    #[test]
    fn a_jar_that_only_a_manifest_lists_is_on_the_class_path() {
        let folder = tempfile::tempdir().unwrap();
        let [main, library] = ["main.jar", "library.jar"].map(|name| folder.path().join(name));
        write_jar(&main, &[(MANIFEST, "Class-Path: library.jar main.jar\n")]);
        write_jar(&library, &[("A.class", "old")]);
        assert_eq!(with_listed(vec![main.clone()]).unwrap(), [main, library]);
        assert_eq!(with_directories_last(".:main.jar", folder.path()).unwrap(), "main.jar:.");
        fs::write(folder.path().join("A.class"), "new").unwrap();
        assert_eq!(with_directories_last(".:main.jar", folder.path()), None);
    }

    #[test]
    fn a_directory_that_shadows_a_jar_keeps_its_place() {
        let folder = tempfile::tempdir().unwrap();
        ["classes", "lib"]
            .iter()
            .for_each(|name| fs::create_dir(folder.path().join(name)).unwrap());
        write_jar(&folder.path().join("lib/log.jar"), &[("log.properties", "")]);
        assert_eq!(
            with_directories_last(".:classes:lib/*", folder.path()).unwrap(),
            "lib/*:.:classes"
        );
        fs::write(folder.path().join("classes/log.properties"), "").unwrap();
        assert_eq!(with_directories_last(".:classes:lib/*", folder.path()), None);
    }
}
