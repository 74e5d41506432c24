// services.js - the host and state of each service, where it would go next, and which hosts are drained.

const NEXT_SHOWN = 4;

/** @type {Timed<Api.Services> | null} */
let services = null;                // the last answer, and when it came

// The server reads through the held locks for each answer, so this load always rests.
const servicesLoad = new Repeated(async (signal) => {
    services = { ...await ask('v1/services', {}, signal), at: Date.now() };
    return true;
}, 2 * SECOND);

/** @type {Api.Service[]} */
let servicesWithEvents = [];

// This one searches the history of each service, so it is rarer.
const serviceEventsLoad = new Repeated(async (signal) => {
    servicesWithEvents = (await ask('v1/service-events', {}, signal)).services;
    return true;
}, 10 * SECOND);

/** "web2, web3 (unhealthy) and 5 more"
 * @type {(hosts: Api.ServiceHost[]) => HTMLElement} */
function hostList(hosts) {
    const names = hosts.slice(0, NEXT_SHOWN)
        .map((each) => `${hostOf(each) || 'unknown'}${each.ill ? '\u00a0(unhealthy)' : ''}`);
    return foreign(`${names.join(', ')}${hosts.length > NEXT_SHOWN ? ` and ${hosts.length - NEXT_SHOWN} more` : ''}`);
}

/** @type {(service: Pick<Api.Service, 'holders' | 'state'> & { stop: Api.Service['stopped_by'], pause: Api.Service['paused_by'] }) => HTMLElement} */
function stateCell({ holders, state, stop, pause }) {
    if (pause && state !== 'unknown')
        return element(holders.length ? 'td' : 'td.state.bad', 'paused');
    const states = [...new Set(holders.length ? holders.map((each) => each.state) : [state ?? 'stopped'])];
    const isBad = !stop && states.some((each) => ['stopped', 'failing', 'unknown'].includes(each));
    const usual = states.join() === 'running' ? 'td.state' : 'td';
    return element(isBad ? 'td.state.bad' : usual, states.join(', '));
}

/** The reasons of the states, and what is wrong with the setup.
 * @type {(service: Api.Service) => HTMLElement[]} */
function remarks({ service, holders, warnings, stopped_by: stop, paused_by: pause }) {
    const reasons = holders.filter((each) => each.reason && each.state !== 'unknown')
        .map((each) => `${service} is ${each.state} on ${hostOf(each)}: ${each.reason}`);
    if (stop) {
        const why = stop.reason ? `: ${stop.reason}` : '';
        reasons.push(`${service} was stopped by root on ${hostOf(stop)} at ${clock(stop.since_wall_ms)}${why}`);
    }
    if (pause) {
        const why = pause.reason ? `: ${pause.reason}` : '';
        reasons.push(`${service} is paused on ${pause.paused_on}, by root on ${hostOf(pause)} since ${clock(pause.since_wall_ms)}${why}`);
    }
    return [...reasons, ...warnings].map((text) => element('p.small', foreign(text)));
}

/** @type {(service: Api.Service) => HTMLElement} */
function serviceRow({ service, lock, holders, state, next, blocked, held_ms: held, since_wall_ms: since, stopped_by: stop, paused_by: pause }) {
    const link = linkTo(lock);
    const age = holders.length ? Object.assign(element('td', lasting(held, services.at)), { title: `since ${clock(since)}` }) : element('td');
    show(link, foreign(service));
    return keyed(service, element('tr', rowTitle(link),
        element('td', holders.length ? hostList(holders) : 'nowhere'),
        stateCell({ holders, state, stop, pause }),
        age,
        element('td', next.length ? hostList(next) : 'nobody',
            blocked ? element('span.small', 'Another client is first in the queue.') : null)));
}

/** @type {(drain: Api.ServiceHost) => HTMLElement} */
function drainedLine(drain) {
    return element('p.small', hostList([drain]), ` is drained for ${lasting(drain.held_ms, services.at)}`,
        ...drain.reason ? [': ', foreign(drain.reason)] : []);
}

/** "14:03:05, move from web1 to web2, down for over 12 s: web1 stopped renewing its lease"
 * @type {(event: Api.ServiceEvent) => string} */
function eventText({ kind, wall_ms: time, from, to, down_ms: down, began_earlier: beganEarlier, over, text }) {
    const unnamed = 'an earlier host';
    const where = kind === 'move' ? `from ${from ?? unnamed} to ${to ?? unnamed}` : `on ${from ?? unnamed}`;
    const length = down === 0 && !beganEarlier ? 'a moment' : duration(down);
    return `${clock(time)}, ${kind} ${where}, down for ${beganEarlier ? 'over ' : ''}${length}${over ? '' : ' so far'}: ${text}`;
}

/** The newest event of a service shows, and the earlier ones unfold.
 * @type {(service: Api.Service) => HTMLElement[]} */
function eventList({ service, events }) {
    if (!events?.length)
        return [];
    const [newest, ...earlier] = events.map(eventText);
    const title = foreign(`${service}: ${newest}`);
    if (!earlier.length)
        return [keyed(service, element('p.small', title))];
    return [keyed(`${service}/all`, element('details.small', element('summary', title, ` (and ${count(earlier.length)} earlier)`),
        element('ul', ...earlier.map((text) => element('li', foreign(text))))))];
}

function showServices() {
    by('services').hidden = !services?.services.length && !services?.drained.length;
    if (!services)
        return;
    by('services-table').hidden = !services.services.length;
    show(by('services-table').tBodies[0], ...services.services.map(serviceRow));
    const notes = [...services.services.flatMap(remarks), ...services.drained.map(drainedLine)];
    show(by('services-notes'), ...notes);
    show(by('services-events'), ...servicesWithEvents.flatMap(eventList));
}
