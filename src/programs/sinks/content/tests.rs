//! Tests of each format, and of the limits.

use std::io::Read;

use flate2::{Compression, read};

use super::*;

/// Writes each field as `name=value`, or as `name~value` if it is incidental.
pub(crate) fn shown(content: &Content) -> String {
    let field = |it: &Field| [&*it.name, &*it.value].join(if it.is_incidental { "~" } else { "=" });
    content.fields.iter().map(field).collect::<Vec<_>>().join(" ")
}

fn decoded(bytes: impl AsRef<[u8]>) -> String {
    shown(&Decoder::default().bytes("v", bytes.as_ref()).finish())
}

fn request(target: &str, (name, value): (&str, &str), body: &[u8]) -> String {
    shown(&Decoder::default().request(target, &[(name.into(), value.into())], body).finish())
}

fn all(mut reader: impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).unwrap();
    bytes
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    all(read::GzEncoder::new(bytes, Compression::fast()))
}

#[test]
fn json_keeps_its_order_and_the_text_of_numbers() {
    let json =
        r#" {"z": 1.50, "a": [{"é\"": "x\\"}, [ ], {}, [null]], "n": 123456789012345678901}"#;
    let fields =
        r#"v.z=1.50 v.a[0].é"=x\ v.a[1]=[] v.a[2]={} v.a[3][0]=null v.n=123456789012345678901"#;
    assert_eq!(decoded(json), fields);
    assert_eq!(decoded("{\"id\":1}\n{\"id\":2}\n"), "v[0].id=1 v[1].id=2");
    assert_eq!(decoded(r#"{"body": "{\"id\": 7}"}"#), "v.body.id=7");
}

#[test]
fn the_header_with_the_id_of_a_record_is_left_out() {
    let content = Decoder::default().header("Retrial", b"input#1").header("a", b"b").finish();
    assert_eq!(shown(&content), "headers.a=b");
}

#[test]
fn other_text_is_one_field() {
    for text in ["", "1234", "order-17", "12345678", "[1] done", "{\"id\": 1", "x^", "x^2 + y^2"] {
        assert_eq!(decoded(text), format!("v={text}"));
    }
}

#[test]
fn base64_replaces_a_text_only_if_that_cannot_be_a_plain_id() {
    assert_eq!(decoded(BASE64_STANDARD.encode("order-3")), "v=order-3");
    assert_eq!(decoded(BASE64_STANDARD.encode(r#"{"id":17}"#)), "v.id=17");
    assert_eq!(decoded(BASE64_STANDARD.encode(gzip(b"[7]"))), "v[0]=7");
    assert_eq!(decoded("b3JkZXIz"), "v=b3JkZXIz v~order3");
}

#[test]
fn compressed_data_is_recognised() {
    let mut json = &br#"{"id":7}"#[..];
    assert_eq!(decoded(gzip(json)), "v.id=7");
    assert!(decoded(&gzip(json)[..14]).starts_with("v.hash="));
    assert_eq!(decoded(all(read::ZlibEncoder::new(json, Compression::best()))), "v.id=7");
    assert_eq!(decoded(zstd::encode_all(json, 1).unwrap()), "v.id=7");
    assert_eq!(decoded(all(snap::read::FrameEncoder::new(json))), "v.id=7");
    let raw = snap::raw::Encoder::new().compress_vec(json).unwrap();
    assert_eq!(request("/", ("Content-Encoding", "snappy"), &raw), "path=/ value.id=7");
    let mut lz4 = lz4_flex::frame::FrameEncoder::new(Vec::new());
    std::io::copy(&mut json, &mut lz4).unwrap();
    assert_eq!(decoded(lz4.finish().unwrap()), "v.id=7");
}

#[test]
fn binary_data_has_its_number_or_its_strings_and_a_hash() {
    assert_eq!(decoded(17_i32.to_be_bytes()), "v=17");
    assert_eq!(decoded((-2_i64).to_be_bytes()), "v=-2");
    assert!(decoded(b"\x0eorder-3").ends_with(" v.string=order-3"));
    assert!(decoded(b"\x0a\x07order-30\x01").ends_with(" v.string=order-3"));
    assert_ne!(decoded(b"\x0a\x07order-30\x01"), decoded(b"\x0a\x07order-30\x02"));
}

#[test]
fn a_request_has_its_path_its_query_and_its_form() {
    let form = ("content-type", "application/x-www-form-urlencoded");
    assert_eq!(request("/a%20b?x=1+2", form, b"id=o%2D3"), "path=/a b query.x=1 2 value.id=o-3");
    assert_eq!(request("/", form, br#"{"a": "b=c+d"}"#), "path=/ value.a=b=c+d");
    assert_eq!(request("/", form, b"order-3"), "path=/ value=order-3");
    let body =
        b"--b\r\nContent-Disposition: form-data; name=\"f\"; filename=\"a\"\r\n\r\n[7]\r\n--b--";
    let multipart = ("content-type", "multipart/form-data; boundary=b");
    assert_eq!(request("/", multipart, body), "path=/ value.f.filename=a value.f[0]=7");
}

#[test]
fn a_null_key_or_value_has_no_field() {
    let tombstone = Payload { key: Some("k1".into()), ..Payload::default() };
    assert_eq!(shown(&Decoder::default().record("orders", &tombstone).finish()), "key=k1");
}

#[test]
fn content_beyond_a_limit_is_marked_as_truncated() {
    let bomb = gzip(&vec![0; MAX_DECOMPRESSED_BYTES + 1]);
    let layers = (0..=MAX_LAYERS).fold(b"a".to_vec(), |bytes, _| gzip(&bytes));
    let deep = format!("{}1{}", "[1,".repeat(100_000), "]".repeat(100_000));
    for bytes in [bomb, layers, deep.into_bytes()] {
        let content = Decoder::default().bytes("v", &bytes).finish();
        let size: usize = content.fields.iter().map(|it| it.name.len() + it.value.len()).sum();
        assert!(content.is_truncated && size <= Content::MAX_BYTES);
    }
}
