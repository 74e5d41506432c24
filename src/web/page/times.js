// times.js - how long locks were held and waited for: a bar for each range of times.

const WIDTH = 320;
const HEIGHT = 80;
const NAMED = [SECOND, MINUTE, HOUR, DAY];

/** @type {{ holds: TimeRange[], waits: TimeRange[] } | null} */
let times = null;                   // the last range of each has no end

const timesLoad = new Repeated(async (signal) => {
    const text = await read('metrics', {}, signal);
    times = { holds: ranges(text, 'dlock_hold_seconds'), waits: ranges(text, 'dlock_wait_seconds') };
}, 15 * SECOND);

/** Reads a histogram of Prometheus, whose buckets are cumulative. Each node counts all locks, so the first one is enough.
 * @type {(text: string, name: string) => TimeRange[]} */
function ranges(text, name) {
    const samples = [...text.matchAll(new RegExp(`^${name}_bucket\\{node="([^"]+)",le="([^"]+)"\\} (\\d+)$`, 'gm'))];
    let shorter = 0;
    return samples.filter(([, node]) => node === samples[0][1]).map(([, , limit, sum]) => {
        const range = { limit: limit === '+Inf' ? Infinity : Number(limit) * SECOND, count: Number(sum) - shorter };
        shorter = Number(sum);
        return range;
    });
}

/** @type {(list: TimeRange[]) => number} */
function total(list) {
    return list.reduce((sum, range) => sum + range.count, 0);
}

/** The limits of the ranges are round: "10 ms", "30 min", "7 d".
 * @type {(ms: number) => string} */
function limitName(ms) {
    /** @type {[number, string][]} */
    const units = [[DAY, 'd'], [HOUR, 'h'], [MINUTE, 'min'], [SECOND, 's']];
    const [size, name] = units.find(([each]) => ms % each === 0) ?? [1, 'ms'];
    return `${Math.round(ms / size)} ${name}`;
}

/** "30 s": the quantile for this part.
 * @type {(list: TimeRange[], part: number) => string} */
function within(list, part) {
    const place = list.findIndex((_, last) => total(list.slice(0, last + 1)) >= part * total(list));
    return place < list.length - 1 ? limitName(list[place].limit) : `more than ${limitName(list.at(-2).limit)}`;
}

/** @type {(list: TimeRange[]) => SVGElement[]} */
function bars(list) {
    const most = Math.max(...list.map((range) => range.count));
    const step = WIDTH / list.length;
    return list.map((range, place) => {
        const height = range.count && Math.max(2, HEIGHT * range.count / most);
        return drawn('rect', { x: place * step + 1, y: HEIGHT - height, width: step - 2, height });
    });
}

/** Below the end of its range.
 * @type {(list: TimeRange[]) => SVGElement[]} */
function labels(list) {
    const step = WIDTH / list.length;
    return list.flatMap((range, place) => NAMED.includes(range.limit)
        ? [drawn('text', { x: (place + 1) * step, y: HEIGHT + 14 }, limitName(range.limit)), drawn('path', { d: `M${(place + 1) * step} ${HEIGHT}v3` })] : []);
}

/** @type {(title: string, list: TimeRange[], none: string) => HTMLElement} */
function plot(title, list, none) {
    const all = total(list);
    if (!all)
        return element('figure', element('figcaption', none));
    const words = `${plural(all, 'time')}, half of them for up to ${within(list, 0.5)}, and 95\u00a0% for up to ${within(list, 0.95)}`;
    return element('figure', element('figcaption', element('b', title), ` ${words}`),
        drawn('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT + 18}`, 'aria-hidden': 'true' }, drawn('path', { d: `M0 ${HEIGHT}H${WIDTH}` }), ...bars(list), ...labels(list)));
}

function showTimes() {
    by('times').hidden = !times?.holds.length;
    if (times?.holds.length)
        show(by('plots'), plot('Held', times.holds, 'No lock has been released since the node started.'),
            plot('Waited', times.waits, 'Nobody has got a lock after waiting since the node started.'));
}
