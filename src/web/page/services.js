// services.js - where each service runs, where it would go next, and which hosts are drained.

const NEXT_SHOWN = 4;

let services = null;                // the last answer, and when it came

// The server reads through the held locks for each answer, so this load always rests.
const servicesLoad = new Repeated(async (signal) => {
    services = { ...await ask('v1/services', {}, signal), at: Date.now() };
    return true;
}, 2 * SECOND);

/** "web2, web3 (unhealthy) and 5 more" */
function hostList(hosts) {
    const names = hosts.slice(0, NEXT_SHOWN)
        .map((each) => `${hostOf(each) || 'unknown'}${each.ill ? '\u00a0(unhealthy)' : ''}`);
    return foreign(`${names.join(', ')}${hosts.length > NEXT_SHOWN ? ` and ${hosts.length - NEXT_SHOWN} more` : ''}`);
}

function serviceRow({ service, lock, holders, next, blocked, held_ms: held, since_wall_ms: since }) {
    const link = linkTo(lock);
    const name = element('th', link);
    const age = element('td', holders.length ? lasting(held, services.at) : '');
    show(link, foreign(service));
    name.scope = 'row';
    age.title = holders.length ? `since ${clock(since)}` : '';
    return keyed(service, element('tr', name,
        holders.length ? element('td.state', hostList(holders)) : element('td.state.bad', 'nowhere'),
        age,
        element('td', next.length ? hostList(next) : 'nobody',
            blocked ? element('span.small', 'Another client is first in the queue.') : null)));
}

function drainedLine(drain) {
    return element('p.small', hostList([drain]), ` is drained for ${lasting(drain.held_ms, services.at)}`,
        ...drain.reason ? [': ', foreign(drain.reason)] : []);
}

function showServices() {
    by('services').hidden = !services?.services.length && !services?.drained.length;
    if (!services)
        return;
    by('services-table').hidden = !services.services.length;
    show(by('services-table').tBodies[0], ...services.services.map(serviceRow));
    show(by('services-notes'), ...services.drained.map(drainedLine), ...services.incomplete
        ? [element('p.small', 'There are very many locks, so a service that no host waits for may be missing.')] : []);
}
