//! One file: its contents in the page cache, and the on-disk contents of its dirty pages.
//!
//! Before a page is dirtied, its before-image is saved. That image holds the durable contents or, during a sync, the
//! contents that the sync will make durable. Images therefore form layers, oldest first: `unsyncable`, one per sync in
//! progress, and `dirty`. A page's oldest image is what is on disk; a page without an image is durable as it is.

use std::collections::{BTreeMap, VecDeque};

use rand::{Rng, RngExt as _};

use super::content::{Content, PAGE};
use crate::probability::Probability;

pub(super) const SECTOR: usize = 512;

/// An earlier version of a page. `valid` bytes of it were within the file; anything past `bytes` is zeros.
#[derive(Clone)]
struct Image {
    bytes: Box<[u8]>,
    valid: usize,
}

type Layer = BTreeMap<u64, Image>;

/// A sync in progress: the images of the pages that it covers, and the length that it will make durable.
struct SyncLayer {
    id: u64,
    pages: Layer,
    len: u64,
}

#[derive(Default)]
pub(super) struct FileState {
    /// The allocated prefix of the file. The rest, up to `len`, is a hole.
    data: Content,
    len: u64,
    durable_len: u64,
    dirty: Layer,
    /// The most recently dirtied page: a fast path for appends, which touch the same page repeatedly.
    last_dirtied: Option<u64>,
    syncing: VecDeque<SyncLayer>,
    /// Images of pages that a failed sync marked clean. Later syncs do not cover them.
    unsyncable: Layer,
    /// True until the file is unlinked. Only linked files count against the disk's capacity.
    pub linked: bool,
    /// Completion time of the latest sync, in virtual nanoseconds. Syncs of one file complete in the order in which
    /// they started.
    pub last_sync_due: u64,
}

impl FileState {
    /// Returns a new, empty, linked file.
    pub(crate) fn linked() -> Self {
        FileState { linked: true, ..FileState::default() }
    }

    /// Returns an unlinked file whose contents are durable.
    pub(crate) fn durable(data: Vec<u8>) -> Self {
        let len = data.len() as u64;
        FileState { data: data.into(), len, durable_len: len, ..FileState::default() }
    }

    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// Returns the allocated size in bytes, which excludes a trailing hole.
    pub(crate) fn allocated_bytes(&self) -> u64 {
        self.data.len() as u64
    }

    pub(crate) fn read_at(&self, position: u64, buf: &mut [u8]) -> usize {
        let wanted = self.len.saturating_sub(position).min(buf.len() as u64) as usize;
        self.data.read(position as usize, &mut buf[..wanted]);
        wanted
    }

    pub(crate) fn write_at(&mut self, position: u64, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        let end = position + bytes.len() as u64;
        for page in position / PAGE..=(end - 1) / PAGE {
            self.make_dirty(page);
        }
        self.data.write(position as usize, bytes);
        self.len = self.len.max(end);
    }

    pub(crate) fn set_len(&mut self, len: u64) {
        if len < self.len {
            // Pages in the trailing hole read as zeros either way, so they need no image.
            for page in len / PAGE..self.allocated_bytes().div_ceil(PAGE) {
                self.make_dirty(page);
            }
            self.data.resize(self.data.len().min(len as usize));
        }
        self.len = len;
    }

    /// Saves the before-image of `page`, unless it is dirty already.
    fn make_dirty(&mut self, page: u64) {
        if self.last_dirtied == Some(page) {
            return;
        }
        self.last_dirtied = Some(page);
        if !self.dirty.contains_key(&page) {
            let image = match self.unsyncable.remove(&page) {
                Some(durable) => durable,
                None => self.image(page),
            };
            self.dirty.insert(page, image);
        }
    }

    fn image(&self, page: u64) -> Image {
        let start = page * PAGE;
        let valid = self.len.saturating_sub(start).min(PAGE) as usize;
        let stored = (self.data.len() as u64).saturating_sub(start).min(valid as u64) as usize;
        let mut bytes = vec![0; if self.data.is_hole(page as usize) { 0 } else { stored }];
        self.data.read(start as usize, &mut bytes);
        Image { bytes: bytes.into(), valid }
    }

    /// True if a sync has nothing to do.
    pub(crate) fn is_clean(&self) -> bool {
        self.dirty.is_empty() && self.syncing.is_empty() && self.len == self.durable_len
    }

    /// Starts a sync of the currently dirty pages, and returns how many there are.
    pub(crate) fn begin_sync(&mut self, id: u64) -> u64 {
        let pages = std::mem::take(&mut self.dirty);
        let count = pages.len() as u64;
        self.last_dirtied = None;
        self.syncing.push_back(SyncLayer { id, pages, len: self.len });
        count
    }

    /// Completes the sync `id`. An unknown id belongs to a sync that a power loss interrupted.
    pub(crate) fn complete_sync(&mut self, id: u64) {
        if let Some(layer) = self.end_sync(id) {
            self.durable_len = layer.len;
        }
    }

    /// Fails the sync `id`: its pages are marked clean although they are not durable.
    pub(crate) fn fail_sync(&mut self, id: u64) {
        if let Some(layer) = self.end_sync(id) {
            for (page, image) in layer.pages {
                match self.next_image(page) {
                    Some(next) => *next = image,
                    None => drop(self.unsyncable.insert(page, image)),
                }
            }
        }
    }

    /// Completes the sync `id` without effect: its pages become dirty again.
    pub(crate) fn skip_sync(&mut self, id: u64) {
        if let Some(layer) = self.end_sync(id) {
            self.last_dirtied = None;
            for (page, image) in layer.pages {
                match self.next_image(page) {
                    Some(next) => *next = image,
                    None => drop(self.dirty.insert(page, image)),
                }
            }
        }
    }

    fn end_sync(&mut self, id: u64) -> Option<SyncLayer> {
        // Syncs of one file end in order, so the layer is the oldest, or already gone.
        match self.syncing.front() {
            Some(layer) if layer.id == id => self.syncing.pop_front(),
            _ => None,
        }
    }

    /// Returns the oldest image of `page` in the remaining layers.
    fn next_image(&mut self, page: u64) -> Option<&mut Image> {
        let syncing = self.syncing.iter_mut().find_map(|layer| layer.pages.get_mut(&page));
        syncing.or_else(|| self.dirty.get_mut(&page))
    }

    /// Returns all images of `page`, oldest first.
    fn images(&self, page: u64) -> Vec<Image> {
        let syncing = self.syncing.iter().map(|layer| &layer.pages);
        let layers = std::iter::once(&self.unsyncable).chain(syncing).chain([&self.dirty]);
        layers.filter_map(|layer| layer.get(&page).cloned()).collect()
    }

    fn unsynced_pages(&self) -> Vec<u64> {
        let syncing = self.syncing.iter().flat_map(|layer| layer.pages.keys());
        let mut pages: Vec<u64> =
            self.unsyncable.keys().chain(syncing).chain(self.dirty.keys()).copied().collect();
        pages.sort_unstable();
        pages.dedup();
        pages
    }

    /// Returns the contents that are guaranteed to be on disk.
    pub(crate) fn durable_content(&self) -> Vec<u8> {
        let mut bytes = vec![0; self.durable_len as usize];
        self.content(self.durable_len, |images, _newest| images[0].clone()).read(0, &mut bytes);
        bytes
    }

    pub(crate) fn cached_content(&self) -> Vec<u8> {
        let mut content = vec![0; self.len as usize];
        self.read_at(0, &mut content);
        content
    }

    /// Returns the file truncated to `len`, up to its last stored byte. `choose` returns the content of each unsynced
    /// page, given its images (oldest first) and its newest state.
    fn content(&self, len: u64, mut choose: impl FnMut(&[Image], &Image) -> Image) -> Content {
        let unsynced = self.unsynced_pages();
        let end = unsynced.last().map_or(0, |page| (page + 1) * PAGE).max(self.allocated_bytes());
        let mut content = self.data.clone();
        content.resize(end.min(len) as usize);
        for page in unsynced {
            let start = page * PAGE;
            let available = len.saturating_sub(start).min(PAGE) as usize;
            if available > 0 {
                let chosen = choose(&self.images(page), &self.image(page)).padded();
                content.write(start as usize, &chosen[..available]);
            }
        }
        content
    }

    /// Sets the file to one of the states that the disk may have after a power loss.
    pub(crate) fn lose_power(
        &mut self,
        rng: &mut impl Rng,
        survival: Probability,
        torn: Probability,
    ) {
        if self.unsyncable.is_empty() && self.is_clean() {
            return;
        }
        let len = match survival.sample(rng) {
            true => self.surviving_len(rng),
            false => self.durable_len,
        };
        self.data = self.content(len, |images, newest| {
            let on_disk = &images[0];
            if !survival.sample(rng) {
                return on_disk.clone();
            }
            let later: Vec<Image> = images[1..]
                .iter()
                .chain([newest])
                .map(|version| version.overlay(on_disk))
                .collect();
            let mut survivor = later[rng.random_range(0..later.len())].clone();
            if torn.sample(rng) {
                survivor.tear(on_disk, rng);
            }
            survivor
        });
        *self = FileState {
            data: std::mem::take(&mut self.data),
            len,
            durable_len: len,
            linked: self.linked,
            ..FileState::default()
        };
    }

    /// Picks the file's length after a power loss: the current one, or that of a sync in progress. A file grows write
    /// by write, so a growing file may also end anywhere between its durable and its current length.
    fn surviving_len(&self, rng: &mut impl Rng) -> u64 {
        let mut lens: Vec<u64> = self.syncing.iter().map(|layer| layer.len).collect();
        lens.push(self.len);
        if self.len > self.durable_len {
            lens.push(rng.random_range(self.durable_len..=self.len));
        }
        lens[rng.random_range(0..lens.len())]
    }

    /// Flips bits of one byte in the sector at `position`, in the cache and on disk. Returns false if the file has no
    /// such sector.
    pub(crate) fn corrupt(&mut self, position: u64, rng: &mut impl Rng) -> bool {
        let sector = position / SECTOR as u64 * SECTOR as u64;
        let available = (self.data.len() as u64).saturating_sub(sector).min(SECTOR as u64);
        if available == 0 {
            return false;
        }
        let at = (sector + rng.random_range(0..available)) as usize;
        let flip = rng.random_range(1..=u8::MAX);
        self.corrupt_byte(at, |byte| byte ^ flip);
        true
    }

    /// Overwrites bytes both in the cache and on disk. Returns false if the range extends past the end of the file.
    pub(crate) fn overwrite(&mut self, position: u64, bytes: &[u8]) -> bool {
        let start = position as usize;
        if start + bytes.len() > self.data.len() {
            return false;
        }
        for (at, byte) in (start..).zip(bytes) {
            self.corrupt_byte(at, |_| *byte);
        }
        true
    }

    /// Changes a byte in the cache and in every image of its page.
    fn corrupt_byte(&mut self, at: usize, change: impl Fn(u8) -> u8) {
        let mut byte = [0];
        self.data.read(at, &mut byte);
        self.data.write(at, &byte.map(&change));
        let page = at as u64 / PAGE;
        let within = at % PAGE as usize;
        let syncing = self.syncing.iter_mut().map(|layer| &mut layer.pages);
        for layer in syncing.chain([&mut self.unsyncable, &mut self.dirty]) {
            if let Some(byte) = layer.get_mut(&page).and_then(|image| image.bytes.get_mut(within)) {
                *byte = change(*byte);
            }
        }
    }
}

impl Image {
    fn padded(&self) -> Vec<u8> {
        let mut bytes = self.bytes.to_vec();
        bytes.resize(PAGE as usize, 0);
        bytes
    }

    /// Overlays this image on `base`. Bytes past the end of this image keep their old values.
    fn overlay(&self, base: &Image) -> Image {
        let mut bytes = self.bytes.to_vec();
        bytes.resize(self.valid, 0);
        if let Some(rest) = base.padded().get(self.valid..base.valid) {
            bytes.extend_from_slice(rest);
        }
        Image { valid: bytes.len(), bytes: bytes.into_boxed_slice() }
    }

    /// Simulates a torn write: each sector comes at random from this image or from `other`.
    fn tear(&mut self, other: &Image, rng: &mut impl Rng) {
        let mut mine = self.padded();
        let other = other.padded();
        for (sector, theirs) in mine.chunks_mut(SECTOR).zip(other.chunks(SECTOR)) {
            if Probability::EVEN.sample(rng) {
                sector.copy_from_slice(theirs);
            }
        }
        *self = Image { valid: PAGE as usize, bytes: mine.into_boxed_slice() };
    }
}
