//! What the sinks share whose data is in the files of a program's own machine.
//!
//! The kernel shows a machine's files after each turn of a thread, before it handles that thread's next system call, and
//! within a turn before it changes another file. So an output is in the history before the program can act on it, and a step
//! that it triggers comes first.

use std::{
    collections::{BTreeMap, VecDeque},
    path::Path,
    sync::Arc,
};

use retrial_env::Lock;
use retrial_history::{
    Change, Content, Event, FaultKind, Loss, MachineEvent, Medium, NodeName, Output, Watcher,
};
use retrial_kernel::{FileCall, FileChange, FileObserver, Files};
use retrial_plan::expand_member;

use crate::context::Context;

/// The limit on the memory of the outputs of one machine to one destination.
const MAX_DESTINATION_BYTES: usize = 256 << 20;

/// One sink's data on one machine. The first three methods are those of [`FileObserver`].
pub(crate) trait Store: Send + 'static {
    fn on_start(&mut self, files: &dyn Files, outbox: &mut Outbox);
    fn on_change(&mut self, files: &dyn Files, path: &Path, change: FileChange<'_>);
    fn on_turn(&mut self, files: &dyn Files, thread: i32, call: FileCall, outbox: &mut Outbox);

    /// The program has stopped. What has survived a power loss shows at the next start.
    fn on_stop(&mut self, has_lost_power: bool, outbox: &mut Outbox);

    /// The files are again as before the trial. All that went through [`Outbox::push`] has been reported as lost.
    fn on_wipe(&mut self, outbox: &mut Outbox);
}

type Recording = Box<dyn FnOnce(&NodeName) + Send>;

/// A destination and a key.
type Entry = (Arc<str>, Arc<str>);

/// The outputs of a store. They are recorded once it is unlocked, because they may trigger a step that stops its machine.
pub(crate) struct Outbox {
    pub context: Context,
    pub node: NodeName,
    queue: VecDeque<Recording>,
    /// What a wipe would take.
    written: BTreeMap<Entry, (Medium, Content)>,
    sizes: BTreeMap<Arc<str>, usize>,
}

impl Outbox {
    /// Returns a path without the name of this machine, so that it is the same on all members.
    pub fn anonymous(&self, path: &Path) -> String {
        let path = path.to_string_lossy();
        match self.context.plan.group_of(&self.node) {
            Some(_) => replace_word(&path, &expand_member("{member}", &self.node, 0)),
            None => path.into(),
        }
    }

    pub fn push(&mut self, destination: &str, medium: Medium, change: Change, content: Content) {
        let destination: Arc<str> = destination.into();
        let size = self.sizes.entry(Arc::clone(&destination)).or_default();
        if *size > MAX_DESTINATION_BYTES {
            return;
        }
        let fields =
            content.fields.iter().map(|it| size_of_val(it) + it.name.len() + it.value.len());
        *size += size_of::<Output>() + fields.sum::<usize>();
        let change = match *size {
            0..=MAX_DESTINATION_BYTES => change,
            _ => Change::Unknown("more than 256 MiB were written to it. Use fewer records".into()),
        };
        let entry = |key| (Arc::clone(&destination), Arc::clone(key));
        match &change {
            Change::Set(key) => self.written.insert(entry(key), (medium, content.clone())),
            Change::Delete(key) | Change::Lost(key) => self.written.remove(&entry(key)),
            _ => None,
        };
        let (context, by) = (self.context.clone(), self.node.clone());
        let output =
            Output { destination, medium, by, change, content, record: None, effects: Vec::new() };
        self.defer(move |node| {
            context.record(node, None, output);
        });
    }

    /// Queues something that records events of this machine.
    pub fn defer(&mut self, record: impl FnOnce(&NodeName) + Send + 'static) {
        self.queue.push_back(Box::new(record));
    }
}

/// Replaces a word with `*` wherever it is not a part of a longer one.
fn replace_word(text: &str, word: &str) -> String {
    let mut replaced = text.to_owned();
    for (start, _) in text.rmatch_indices(word) {
        let end = start + word.len();
        if !text[..start].ends_with(char::is_alphanumeric)
            && !text[end..].starts_with(char::is_alphanumeric)
        {
            replaced.replace_range(start..end, "*");
        }
    }
    replaced
}

/// Connects a store to the files and the faults of its machine.
pub(crate) struct Local<S> {
    node: NodeName,
    state: Lock<(S, Outbox)>,
    is_running: Lock<bool>,
}

impl<S: Store> Local<S> {
    pub fn new(context: &Context, node: &NodeName, store: S) -> Arc<Self> {
        let outbox = Outbox {
            context: context.clone(),
            node: node.clone(),
            queue: VecDeque::new(),
            written: BTreeMap::new(),
            sizes: BTreeMap::new(),
        };
        let (state, is_running) = (Lock::new((store, outbox)), Lock::new(false));
        let local = Arc::new(Local { node: node.clone(), state, is_running });
        context.machines.recorder.watch(Arc::clone(&local) as _);
        local
    }

    /// Uses the store, and then records its outputs. They keep their order even if one of them leads here again.
    pub fn with<T>(&self, act: impl FnOnce(&mut S, &mut Outbox) -> T) -> T {
        let mut state = self.state.lock();
        let (store, outbox) = &mut *state;
        let result = act(store, outbox);
        while let Some(record) = state.1.queue.pop_front() {
            drop(state);
            record(&self.node);
            state = self.state.lock();
        }
        result
    }
}

impl<S: Store> FileObserver for Local<S> {
    fn on_start(&self, files: &dyn Files) {
        *self.is_running.lock() = true;
        self.with(|store, outbox| store.on_start(files, outbox));
    }

    fn on_change(&self, files: &dyn Files, path: &Path, change: FileChange<'_>) {
        self.state.lock().0.on_change(files, path, change);
    }

    fn on_turn(&self, files: &dyn Files, thread: i32, call: FileCall) {
        if *self.is_running.lock() {
            self.with(|store, outbox| store.on_turn(files, thread, call, outbox));
        }
    }
}

impl<S: Store> Watcher for Local<S> {
    fn wants(&self, event: &Event) -> bool {
        event.kind.machine().is_some() && event.node == self.node
    }

    fn on_event(&self, event: &Event) {
        match event.kind.machine() {
            Some(MachineEvent::Stopped { loss }) => {
                *self.is_running.lock() = false;
                self.with(|store, outbox| store.on_stop(*loss == Loss::Power, outbox));
            }
            Some(MachineEvent::Fault { fault: FaultKind::WipedDisk, .. }) => {
                self.with(|store, outbox| {
                    for ((destination, key), (medium, content)) in
                        std::mem::take(&mut outbox.written)
                    {
                        outbox.push(&destination, medium, Change::Lost(key), content);
                    }
                    store.on_wipe(outbox);
                })
            }
            _ => {}
        }
    }
}
