// The data that `retrial play` sends, as viewer/run.rs, viewer/cluster.rs and cli/play/views.rs write it.

/** A value from each of these events on. */
export type Changes<T> = [event: number, value: T][];

export type State = "waiting" | "up" | "paused" | "down" | "stopped";

export interface Machine {
  name: string;
  role: "producer" | "broker" | "controller" | "member";
  group: string | null;
  topics: string[];
  states: Changes<State>;
  partitions: Changes<string[]>;
}

export interface LinkFault {
  from: string;
  to: string;
  isCut: boolean;
  since: number;
  until: number;
}

export interface KafkaRecord {
  name: string;
  label: string;
  story: [event: number, at: number, text: string, machine: string, from: string | null, isCause: boolean][];
}

export interface Row {
  of: string;
  kind: string;
  note: string;
  isUp: boolean;
  cells: string;
  committed: number | null;
}

export type Columns = (number | null)[];

export interface Table {
  name: string;
  columns: Columns;
  rows: Row[];
}

export interface Run {
  end: number;
  events: [at: number][];
  lanes: string[];
  records: KafkaRecord[];
  prefixes: [prefix: string, producer: string][];
  tables: { name: string; columns: Columns }[];
  changes: [event: number, table: number, row: number | null, cells: string][];
  orders: [group: string, cells: [event: number, record: number, letter: string][]][];
  timeline: [event: number, at: number, until: number, lane: number | null, word: string, text: string][];
  scenes: [event: number, caption: string, isNarration: boolean][];
  opens: number;
  narrationEnd: number;
  cards: [name: string, verdict: "holds" | "violated" | "unknown", meaning: string][];
  finding: string[];
  steps: Map<number, { event: number; at: number; action: string }>;
  result: { reproduce: string; digest: string };
  cluster: { machines: Machine[]; faults: LinkFault[]; groups: string[]; heal: number };
  after(event: number): Table[];
  eventAt(time: number): number;
}

export interface Control {
  key: string;
  value: string;
  choices: string[];
  meaning: string;
}

/** What a valid text has besides its run. */
export interface View {
  title: string;
  summary: string | null;
  takeaway: string | null;
  predict: object | null;
  controls: Control[];
  exercise: { hints: string[]; hasSteps: boolean } | null;
  next: [text: string, number: string][];
  mayRemoveSteps: boolean;
}

export interface Problem {
  line: number;
  column: number;
  message: string;
  help?: string;
}

export interface Judgement {
  isSolved: boolean;
  seed: number;
  seeds: number;
  feedback: string[];
}

export type Step = { action: string; node?: string; link?: string };

/** A change of the file that needs a time. */
export type Fault = { step: Step } | { "add-member": { group: string } };

/** Why the file was not saved. */
export type Obstacle = { result: "broken" } | { result: "changed"; text: string };

export interface SessionState {
  text: string;
  /** The text on disk, as far as the page knows. */
  saved: string;
  exists: boolean;
  /** The texts that Undo and Redo bring back, the next one last. */
  earlier: string[];
  later: string[];
  problems: Problem[];
  /** Of the last text that was valid. Its controls have the values of the current text. */
  view?: View;
  /** False while the text is no TOML, so that no control can change it. */
  isToml: boolean;
  /** The last run, and the text that it is of. */
  shown?: { run: Run; text: string; judged: Judgement | null };
  seed?: number;
  chinese: boolean;
  isBusy: boolean;
  message: string;
  obstacle?: Obstacle;
}

export interface Session extends SessionState {
  edit(edit: object | string): void;
  type(text: string): void;
  undo(): void;
  redo(): void;
  save(how?: "with-errors" | "as-copy", before?: string): void;
  load(text: string): void;
  dismiss(): void;
  judge(): void;
  switchLanguage(): void;
}

export type Speed = "slow" | "normal" | "fast";

export interface Clock {
  time: number;
  event: number;
  scale: ((time: number) => number) & { invert(place: number): number };
  isPlaying: boolean;
  speed: Speed;
  setSpeed(speed: Speed): void;
  go(time: number): void;
  toggle(): void;
  step(by: number): void;
  /** Goes to the next or the previous sentence of the narration. */
  skip(by: number): void;
}

export interface Box {
  left: number;
  right: number;
  top: number;
  bottom: number;
}

export type Point = [x: number, y: number];

export interface Link {
  /** The broker is first, if there is one. */
  names: [string, string];
  name: string;
  fault: "" | "cut" | "slow";
  step: Step;
}

/** An event of a form field. */
export type Input = { target: HTMLInputElement };
