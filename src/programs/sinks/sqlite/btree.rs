//! Finds the rows that differ between two versions of a database, and reads only the pages above the changed ones.
//!
//! Each page of a table knows its parent. A page is *touched* if it or one below it has changed. Any other page heads the
//! same subtree in both versions, so if both versions of a table reach it, none of its rows can differ.

use std::collections::{BTreeMap, BTreeSet};

use super::image::{Pages, word};

/// The size of the header of a database, and the offset in it of the number of reserved bytes in each page.
const HEADER_BYTES: usize = 100;
const RESERVED_BYTES: usize = 20;

/// The types of pages. A table `WITHOUT ROWID` is stored as an index.
const INTERIOR_INDEX: u8 = 2;
const INTERIOR_TABLE: u8 = 5;
const LEAF_INDEX: u8 = 10;
const LEAF_TABLE: u8 = 13;

/// The version of a database that was observed last.
#[derive(Default)]
pub(super) struct Snapshot {
    pages: BTreeMap<u32, Box<[u8]>>,
    size: usize,
    /// The parent of each page of a table; 0 for a root. That of an overflow page is the page with its cell.
    parents: BTreeMap<u32, u32>,
}

/// A row as it is stored.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cell {
    pub rowid: Option<i64>,
    pub record: Vec<u8>,
}

/// What makes a [`Snapshot`] equal to a later version.
#[derive(Default)]
pub(super) struct Patch {
    changed: Vec<u32>,
    unlinked: Vec<u32>,
    linked: Vec<(u32, u32)>,
}

/// A comparison of a snapshot with a later version.
pub(super) struct Comparison<'c> {
    old: &'c Snapshot,
    new: &'c Pages<'c>,
    touched: BTreeSet<u32>,
    /// False if only the patch is wanted.
    wants_cells: bool,
    pub patch: Patch,
}

impl Snapshot {
    /// Begins a comparison with a version in which only the `dirty` pages may differ.
    pub fn compare<'c>(
        &'c self,
        new: &'c Pages<'c>,
        dirty: &BTreeSet<u32>,
        wants_cells: bool,
    ) -> Comparison<'c> {
        let count = self.pages.last_key_value().map_or(0, |(last, _)| *last);
        let common = if self.size == new.size { count.min(new.count) } else { 0 };
        let candidates = dirty.range(..=common).copied().chain(common + 1..=count.max(new.count));
        let changed: Vec<u32> = candidates.filter(|it| self.get(*it) != new.get(*it)).collect();
        let mut touched = BTreeSet::new();
        for mut page in changed.iter().copied() {
            while page != 0 && touched.insert(page) {
                page = self.parents.get(&page).copied().unwrap_or(0);
            }
        }
        Comparison {
            old: self,
            new,
            touched,
            wants_cells,
            patch: Patch { changed, ..Patch::default() },
        }
    }

    pub fn apply(&mut self, patch: Patch, new: &Pages<'_>) {
        self.size = new.size;
        for number in patch.changed {
            match new.get(number) {
                Some(page) => self.pages.insert(number, page.into()),
                None => self.pages.remove(&number),
            };
        }
        for page in patch.unlinked {
            self.parents.remove(&page);
        }
        self.parents.extend(patch.linked);
    }

    pub fn get(&self, number: u32) -> Option<&[u8]> {
        self.pages.get(&number).map(|it| &**it)
    }

    /// Returns the root of the tree that has this page.
    fn root_of(&self, mut page: u32) -> Option<u32> {
        // No valid tree is deeper (`BTCURSOR_MAX_DEPTH`).
        for _ in 0..20 {
            match *self.parents.get(&page)? {
                0 => return Some(page),
                parent => page = parent,
            }
        }
        None
    }
}

impl Comparison<'_> {
    /// Returns the cells that only the old version of a table has, and those that only the new one has, given its roots
    /// in each; `None` if it is malformed.
    pub fn table(
        &mut self,
        old_root: Option<u32>,
        new_root: Option<u32>,
    ) -> Option<[Vec<Cell>; 2]> {
        let is_same = |page| {
            !self.touched.contains(&page)
                && old_root.is_some()
                && self.old.root_of(page) == old_root
        };
        let new = Walk::of(&|it| self.new.get(it), new_root, &is_same, self.wants_cells)?;
        let is_kept = |page| new.skipped.contains_key(&page);
        let old = Walk::of(&|it| self.old.get(it), old_root, &is_kept, self.wants_cells)?;
        self.patch.unlinked.extend(old.read.into_keys());
        let moved =
            new.skipped.iter().filter(|(page, parent)| old.skipped.get(page) != Some(parent));
        self.patch.linked.extend(moved.chain(&new.read).map(|(page, parent)| (*page, *parent)));
        let mut removed: BTreeSet<_> = old.cells.into_iter().collect();
        let mut added = new.cells;
        added.retain(|cell| !removed.remove(cell));
        added.sort();
        Some([removed.into_iter().collect(), added])
    }
}

/// Returns a page of one version.
type Source<'s, 'p> = &'s dyn Fn(u32) -> Option<&'p [u8]>;

/// A walk through one tree.
#[derive(Default)]
struct Walk {
    /// The pages that were read, and the heads of the subtrees that were not, with their parents.
    read: BTreeMap<u32, u32>,
    skipped: BTreeMap<u32, u32>,
    cells: Vec<Cell>,
    /// The bytes of a page that are not reserved.
    usable: usize,
    wants_cells: bool,
}

impl Walk {
    fn of(
        pages: Source<'_, '_>,
        root: Option<u32>,
        skips: &dyn Fn(u32) -> bool,
        wants_cells: bool,
    ) -> Option<Walk> {
        let (Some(root), Some(first)) = (root, pages(1)) else { return Some(Walk::default()) };
        let usable = first.len() - usize::from(first[RESERVED_BYTES]);
        let mut walk = Walk { usable, wants_cells, ..Walk::default() };
        let mut left = vec![(root, 0)];
        while let Some((number, parent)) = left.pop() {
            if skips(number) {
                walk.skipped.insert(number, parent);
                continue;
            }
            let page = walk.enter(pages, number, parent)?;
            let header = &page[if number == 1 { HEADER_BYTES } else { 0 }..];
            let kind = header[0];
            let is_interior = match kind {
                INTERIOR_INDEX | INTERIOR_TABLE => true,
                LEAF_INDEX | LEAF_TABLE => false,
                _ => return None,
            };
            left.extend(word(header, 8).filter(|_| is_interior).map(|child| (child, number)));
            let pointers = header[if is_interior { 12 } else { 8 }..].as_chunks().0;
            // Cells that overlap could multiply the size of a page.
            let mut room = usable;
            for pointer in
                pointers.get(..usize::from(u16::from_be_bytes([header[3], header[4]])))?
            {
                let mut cell = page.get(usize::from(u16::from_be_bytes(*pointer))..)?;
                if is_interior {
                    left.push((word(cell, 0)?, number));
                    cell = &cell[4..];
                }
                if kind != INTERIOR_TABLE {
                    room = room.checked_sub(walk.read_cell(pages, number, kind, cell)?)?;
                }
            }
        }
        Some(walk)
    }

    /// Returns a page, unless it is missing or has been reached before.
    fn enter<'p>(&mut self, pages: Source<'_, 'p>, number: u32, parent: u32) -> Option<&'p [u8]> {
        pages(number).filter(|_| self.read.insert(number, parent).is_none())?.get(..self.usable)
    }

    /// Returns how many bytes of the cell's record are in its own page.
    fn read_cell(
        &mut self,
        pages: Source<'_, '_>,
        page: u32,
        kind: u8,
        mut cell: &[u8],
    ) -> Option<usize> {
        let length = usize::try_from(varint(&mut cell)?).ok()?;
        let rowid = if kind == LEAF_TABLE { Some(varint(&mut cell)?) } else { None };
        let usable = self.usable;
        let most = if kind == LEAF_TABLE { usable - 35 } else { (usable - 12) * 64 / 255 - 23 };
        let least = (usable - 12) * 32 / 255 - 23;
        let local = if length <= most { length } else { least + (length - least) % (usable - 4) };
        let local = if local <= most { local } else { least };
        if local == length && !self.wants_cells {
            return cell.get(..local).map(<[u8]>::len);
        }
        let (mut record, mut next) = (cell.get(..local)?.to_vec(), word(cell, local));
        while record.len() < length {
            let overflow = self.enter(pages, next?, page)?;
            record.extend_from_slice(&overflow[4..usable.min(4 + length - record.len())]);
            next = word(overflow, 0);
        }
        self.cells.extend(self.wants_cells.then_some(Cell { rowid, record }));
        Some(local)
    }
}

/// Takes one of SQLite's variable-length integers.
pub(super) fn varint(bytes: &mut &[u8]) -> Option<i64> {
    let mut value = 0;
    for _ in 0..8 {
        let byte = *bytes.split_off_first()?;
        value = value << 7 | i64::from(byte & 0x7f);
        if byte < 0x80 {
            return Some(value);
        }
    }
    Some(value << 8 | i64::from(*bytes.split_off_first()?))
}
