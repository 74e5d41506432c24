// types.d.ts - the types of the page, for "make lint". It derives Api from openapi.json, and ElementsById from index.html.

/** What an element may contain. null and '' are left out. */
type Content = Node | string | null;
/** 'td.number' makes an HTMLTableCellElement. */
type Made<What> = What extends keyof HTMLElementTagNameMap ? HTMLElementTagNameMap[What] : HTMLElement;
/** A node of any kind. Only an element has a dataset. */
type Keyed = ChildNode & { dataset?: DOMStringMap };
/** A line of a list of facts. It is left out without a value. */
type Fact = [title: string, value: Node | string | number | false];

/** The Makefile makes it of src/report/durations.def. */
declare const DURATION_STEPS: [fromMs: number, largeMs: number, smallMs: number, between: string, after: string, alone: string][];

/** An answer, and when it came. */
type Timed<Answer> = Answer & { at: number };
type LocksQuery = Api.Endpoints['v1/locks']['query'];
type FoundLocks = Timed<{ rows: Api.Row[], next: string, skipped: string, internal: string, wasMuch: boolean }>;
type ShownJobs = Timed<{ rows: Api.Job[], paused: Api.Job[], hasMorePaused: boolean, next: string, count: number, lateCount: number, offset: number }>;
/** A change, or a note that some were skipped or missed. since: when its lock was granted. */
type ShownChange = Partial<Api.Change> & { key: string, since?: number, skipped?: number, missed?: boolean, breaker?: Api.Breaker };
/** So many times were up to this limit, and above that of the range before it. */
type TimeRange = { limit: number, count: number };

/** The element with the focus, and the part of the page that it is in. */
type Place = { focused: HTMLElement, card: HTMLElement | null };

type Level = 'good' | 'warning' | 'bad' | 'unknown';
type Headline = { level: Level, title: string, reason?: string, listed?: Api.ClusterProblem[] };
