//! Decodes the values in row events as JSON (<https://mariadb.com/kb/en/rows_event_v1v2-rows_compressed_event_v1/>).

use serde_json::Value;

use super::packet::Fields;

/// How a column is stored. Widths are in bytes, and the argument of a time is the number of its fractional digits.
#[derive(Clone, Copy)]
pub(super) enum Type {
    Integer(usize),
    Year,
    Float,
    Double,
    Decimal {
        precision: usize,
        scale: usize,
    },
    Bit(usize),
    Date,
    Time(usize),
    DateTime(usize),
    Timestamp(usize),
    Enum(usize),
    Set(usize),
    /// A string of this length, without its padding.
    Fixed(usize),
    /// A string after a length of this width.
    Variable(usize),
}

impl Type {
    /// Reads a type of a table map. Compressed columns and the times of MySQL 5.5 are `None`.
    pub fn parse(code: u8, metadata: &mut Fields<'_>) -> Option<Type> {
        let mut next = || metadata.int(1).map(|it| it as usize);
        Some(match code {
            1 | 2 | 8 => Type::Integer(code.into()),
            3 => Type::Integer(4),
            9 => Type::Integer(3),
            4 => next().and(Some(Type::Float))?,
            5 => next().and(Some(Type::Double))?,
            10 => Type::Date,
            13 => Type::Year,
            15 => Type::Variable(if next().and(next())? == 0 { 1 } else { 2 }),
            16 => Type::Bit(next()?.min(1) + next()?),
            17 => Type::Timestamp(next()?.min(6)),
            18 => Type::DateTime(next()?.min(6)),
            19 => Type::Time(next()?.min(6)),
            246 => Type::Decimal { precision: next()?, scale: next()? },
            252 | 255 => Type::Variable(next()?),
            254 => match (next()?, next()?) {
                (247, width) => Type::Enum(width),
                (248, width) => Type::Set(width),
                (high, low) => Type::Fixed((!high & 0x30) << 4 | low),
            },
            _ => return None,
        })
    }
}

pub(super) struct Encoding {
    pub kind: Type,
    pub is_unsigned: bool,
    pub is_binary: bool,
    /// The members of an `ENUM` or a `SET`.
    pub labels: Vec<String>,
}

impl Encoding {
    pub fn read(&self, row: &mut Fields<'_>) -> Option<String> {
        Some(match self.kind {
            Type::Integer(width) if self.is_unsigned => row.int(width)?.to_string(),
            Type::Integer(width) => {
                let unused = 64 - 8 * width;
                ((row.int(width)? << unused).cast_signed() >> unused).to_string()
            }
            Type::Year => row.int(1).map(|it| if it == 0 { 0 } else { 1900 + it })?.to_string(),
            Type::Float => f32::from_bits(row.int(4)? as u32).to_string(),
            Type::Double => f64::from_bits(row.int(8)?).to_string(),
            Type::Decimal { precision, scale } => {
                decimal(row, precision.checked_sub(scale)?, scale)?
            }
            Type::Bit(width) => row.big_endian(width)?.to_string(),
            Type::Date => row
                .int(3)
                .map(|it| format!("\"{:04}-{:02}-{:02}\"", it >> 9, it >> 5 & 15, it & 31))?,
            Type::Time(digits) => {
                let width = digits.div_ceil(2);
                let (stored, zero) = (row.big_endian(3 + width)?, 0x80_0000 << (8 * width));
                let bytes = stored.abs_diff(zero).to_be_bytes();
                let (mut time, sign) = (Fields(&bytes), if stored < zero { "-" } else { "" });
                format!(
                    "\"{sign}{}{}\"",
                    clock(time.big_endian(8 - width)?),
                    fraction(&mut time, digits)?
                )
            }
            Type::DateTime(digits) => {
                let stored = row.big_endian(5)?;
                let (months, day, time) =
                    (stored >> 22 & 0x1_ffff, stored >> 17 & 31, clock(stored & 0x1_ffff));
                format!(
                    "\"{:04}-{:02}-{day:02}T{time}{}\"",
                    months / 13,
                    months % 13,
                    fraction(row, digits)?
                )
            }
            Type::Timestamp(digits) => {
                let time = jiff::Timestamp::from_second(row.big_endian(4)?.cast_signed())
                    .ok()?
                    .to_string();
                format!("\"{}{}+00:00\"", time.trim_end_matches('Z'), fraction(row, digits)?)
            }
            Type::Enum(width) => {
                let label = self.labels.get((row.int(width)? as usize).wrapping_sub(1));
                Value::from(label.map_or("", |it| it)).to_string()
            }
            Type::Set(width) => {
                let bits = row.int(width)?;
                let members = self.labels.iter().zip(0..64).filter(|(_, bit)| bits >> bit & 1 == 1);
                Value::from(members.map(|it| &**it.0).collect::<Vec<_>>().join(",")).to_string()
            }
            Type::Fixed(length) => {
                let mut bytes = row.prefixed(if length > 255 { 2 } else { 1 })?.to_vec();
                if self.is_binary {
                    bytes.resize(length, 0);
                }
                self.string(&bytes)
            }
            Type::Variable(width) => self.string(row.prefixed(width)?),
        })
    }

    fn string(&self, bytes: &[u8]) -> String {
        if !self.is_binary {
            let latin1 = |_| bytes.iter().copied().map(char::from).collect();
            return Value::from(String::from_utf8(bytes.to_vec()).unwrap_or_else(latin1))
                .to_string();
        }
        let digits = bytes.iter().flat_map(|it| [it >> 4, it & 15]);
        let hex: String = digits.filter_map(|it| char::from_digit(it.into(), 16)).collect();
        // MySQL has no type for a UUID, and `BINARY(16)` is the usual substitute.
        if matches!(self.kind, Type::Fixed(16)) && !bytes.iter().all(u8::is_ascii_graphic) {
            return format!(
                "\"{}\"",
                [0..8, 8..12, 12..16, 16..20, 20..32].map(|it| &hex[it]).join("-")
            );
        }
        format!(r#""\\x{hex}""#)
    }
}

fn clock(bits: u64) -> String {
    format!("{:02}:{:02}:{:02}", bits >> 12, bits >> 6 & 63, bits & 63)
}

fn fraction(row: &mut Fields<'_>, digits: usize) -> Option<String> {
    let width = digits.div_ceil(2);
    let text = format!(".{:01$}", row.big_endian(width)?, 2 * width);
    Some(text.trim_end_matches('0').trim_end_matches('.').to_owned())
}

/// Reads groups of up to nine digits. The first bit is the sign, and a negative number has all bits inverted.
fn decimal(row: &mut Fields<'_>, whole: usize, scale: usize) -> Option<String> {
    const WIDTHS: [usize; 10] = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];
    let groups = [vec![whole % 9], vec![9; whole / 9 + scale / 9], vec![scale % 9]].concat();
    let stored = row.take(groups.iter().map(|it| WIDTHS[*it]).sum())?;
    let (sign, mask) = if stored.first()? & 0x80 == 0 { ("-", 0xff) } else { ("", 0) };
    let mut bytes: Vec<_> = stored.iter().map(|it| it ^ mask).collect();
    bytes[0] &= 0x7f;
    let (mut fields, mut digits) = (Fields(&bytes), String::new());
    for length in groups.into_iter().filter(|it| *it > 0) {
        digits += &format!("{:0length$}", fields.big_endian(WIDTHS[length])?);
    }
    let (before, after) = digits.split_at(whole);
    let point = if scale > 0 { "." } else { "" };
    Some(format!("{sign}{:0>1}{point}{after}", before.trim_start_matches('0')))
}
