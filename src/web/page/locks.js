// locks.js - the table of held locks: searched and paged by the server.

const PAGE = 25;

/** @type {FoundLocks & { search: string } | null} */
let locks = null;                   // as last answered
/** @type {string[]} */
let before = [];                    // where the earlier pages began
let start = '';                     // where this one begins

/** One answer may have few rows although more follow, because the server looks at a limited number of locks for each.
 * @type {(query: LocksQuery & { after?: string }, limit: number, signal: AbortSignal) => Promise<FoundLocks>} */
async function findLocks(query, limit, signal) {
    /** @type {Api.Row[]} */
    const rows = [];
    let next = query.after, answers = 0, skipped = '', internal = '';
    do {
        const answer = await ask('v1/locks', { ...query, after: next, limit: limit - rows.length }, signal);
        rows.push(...answer.locks);
        next = answer.next;
        skipped ||= answer.skipped_prefix;
        internal ||= answer.internal_prefix;
        answers++;
    } while (next && rows.length < limit);
    return { rows, next, skipped, internal, at: Date.now(), wasMuch: answers > 1 };
}

const locksLoad = new Repeated(async (signal) => {
    const search = by('search-text').value.trim();
    const all = search ? '' : '0';
    locks = { search, ...await findLocks({ search, after: start, keys: all, internal: all }, PAGE, signal) };
    return locks.wasMuch;
}, 2 * SECOND);

/** "shared", "one of 4 slots", or nothing.
 * @type {(row: Api.Row) => string} */
function mode(row) {
    if (row.slots === 'shared')
        return `shared by\u00a0${row.holders}`;
    return row.slots > 1 ? `one of ${row.slots} slots` : '';
}

/** @type {(name: string) => HTMLElement} */
function linkTo(name) {
    return Object.assign(element('a', foreign(name)), { href: `#${encodeURIComponent(name)}` });
}

/** @type {(row: Api.Row, at: number) => HTMLElement} */
function lockRow(row, at) {
    const further = [principal(row), mode(row), row.broken && `told to stop, free ${freeIn(row, at)}`].filter(Boolean).join(', ');
    const word = row.waiting === 1 ? 'standby' : 'standbys';
    const standbys = hasOnlyStandbys(row) ? element('span.small', word) : null;
    return keyed(`${row.token} ${row.lock}`, element('tr',
        rowTitle(linkTo(row.lock), row.note ? element('span.small.short', foreign(row.note)) : null),
        element('td', element('span.who', foreign(who(row))), further && element('span.small', further)),
        Object.assign(element('td.number', lasting(row.held_ms, at)), { title: `since ${clock(row.since_wall_ms)}` }),
        element('td.number', ...row.waiting ? [count(row.waiting), standbys] : [])));
}

function firstLock() {
    return [element('p', 'No lock is held. To acquire one, run this on any host of the cluster:'),
        element('pre', element('code', 'dlockctl run backup -- sleep 60')),
        element('p', 'The lock is here while the command runs.')];
}

/** What became of the search, in words. */
function found() {
    const text = by('search-text').value.trim();
    if (locksLoad.trouble?.heard && !clusterLoad.trouble)
        return locksLoad.trouble.message;
    if (!text && locks?.skipped)
        return `To see the keys of dlock-redis, search for ${locks.skipped}`;
    if (!text && locks?.internal)
        return `To see dlock's own locks, search for ${locks.internal}`;
    if (!locks || (!text && locks.rows.length))
        return '';
    if (locks.search !== text)
        return 'Searching...';
    if (!text)
        return before.length ? 'No more locks are held.' : '';
    if (!locks.rows.length)
        return before.length ? 'No more locks have this text.' : 'No held lock has this text.';
    return before.length || locks.next ? 'Many locks have this text.' : `${plural(locks.rows.length, 'lock')} found.`;
}

function showLocks() {
    const isFirst = before.length === 0;
    show(by('found'), found());
    if (!locks)
        return;
    const isEmpty = !locks.rows.length && !locks.search && !locks.skipped && !locks.internal && isFirst;
    const verb = isFirst && !locks.next && !locks.search ? 'held' : 'shown';
    show(by('held'), locks.rows.length ? `${count(locks.rows.length)} ${verb}` : '');
    show(by('locks-table').tBodies[0], ...locks.rows.map((row) => lockRow(row, locks.at)));
    show(by('locks-hint'), ...isEmpty ? firstLock() : []);
    by('locks-table').hidden = !locks.rows.length;
    by('pages').hidden = isFirst && !locks.next;
    by('previous').ariaDisabled = String(isFirst);
    by('next').ariaDisabled = String(!locks.next);
    show(by('page'), `Page ${before.length + 1}${locks.search || !cluster ? '' : `, ${plural(cluster.locks, 'lock')} in all, counting any hidden ones`}`);
}

/** @type {(place: string) => void} */
function turnTo(place) {
    start = place;
    locks.next = null;
    locksLoad.now();
    by('locks').scrollIntoView({ block: 'nearest' });
}

by('next').addEventListener('click', () => {
    if (!locks?.next)
        return;
    before.push(start);
    turnTo(locks.next);
});

by('previous').addEventListener('click', () => {
    if (before.length)
        turnTo(before.pop());
});

function search() {
    before = [];
    start = '';
    locksLoad.now();
}

let typing = 0;
by('search-text').addEventListener('input', () => {
    clearTimeout(typing);
    typing = setTimeout(search, 250);
});
by('search').addEventListener('submit', (event) => {
    event.preventDefault();
    clearTimeout(typing);
    search();
});
