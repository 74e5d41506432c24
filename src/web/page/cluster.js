// cluster.js - whether the cluster is healthy, and its nodes.

/** Older answers are not called the present. */
const FRESH = 5 * SECOND;
const NODES_SHOWN = 12;

let cluster = null;                 // the last answer
let answered = 0;                   // when it came
let allNodes = false;

const clusterLoad = new Repeated(async (signal) => {
    cluster = await ask('v1/nodes', {}, signal);
    answered = Date.now();
}, 2 * SECOND);

function isStale() {
    return Date.now() - answered > FRESH;
}

/** { level: good, warning, bad or unknown; title; reason } */
function judge() {
    const { trouble } = clusterLoad;
    if (trouble && isStale())
        return { level: 'unknown', title: trouble.heard ? 'No node answers' : 'No connection', reason: `${trouble.message} This page keeps trying.` };
    if (!cluster)
        return { level: 'unknown', title: 'Asking the cluster', reason: '' };
    const voters = cluster.nodes.filter((node) => node.role !== 'learner');
    const missing = voters.filter((node) => node.state !== 'connected');
    const reserve = cluster.may_fail > 0 ? `Locks keep working if up to ${plural(cluster.may_fail, 'more node')} ${cluster.may_fail === 1 ? 'fails' : 'fail'}.`
        : `If one more node fails, ${cluster.warnings.length ? 'locks can stop working' : 'there is no majority'}.`;
    if (!cluster.majority)
        return {
            level: 'bad',
            title: 'No majority',
            reason: 'Too few nodes are connected to elect a leader, so nobody can acquire or release a lock. '
                + 'Holders keep locks that have no lease.',
        };
    if (cluster.no_grants)
        return { level: 'warning', title: 'No lock is granted for now', reason: visible(cluster.no_grants) };
    if (cluster.warnings.length)
        return { level: 'warning', title: 'Locks work, but some nodes cannot reach each other', reason: `${visible(cluster.warnings.join('. '))}. ${reserve}` };
    if (missing.length)
        return {
            level: 'warning',
            title: `Locks work, but ${missing.length === 1 ? `${missing[0].name} is ${missing[0].state}` : `${missing.length} nodes are missing`}`,
            reason: reserve,
        };
    if (voters.length === 2)
        return { level: 'warning', title: 'Locks work, but no node may fail', reason: 'Two nodes vote, and the cluster needs both. Add a third node or a witness.' };
    return {
        level: 'good',
        title: 'The cluster is healthy',
        reason: voters.length === 1 ? 'It has one node, and no other to take over.' : `All ${voters.length} voting nodes are connected. ${reserve.replace(' more', '')}`,
    };
}

function showVerdict() {
    const { level, title, reason } = withLateJobs(judge());
    const stale = Boolean(cluster) && isStale();
    const signs = { good: '\u2713', warning: '!', bad: '\u2715', unknown: '?' };
    by('verdict').dataset.level = level;
    document.body.classList.toggle('stale', stale);
    show(by('verdict').querySelector('h1'), title);
    show(by('reason'), reason);
    show(by('age'), stale ? `What you see is from ${clock(answered)}, ${duration(Date.now() - answered)} ago.` : '');
    if (document.title !== `${signs[level]} ${title} - dlock`)
        document.title = `${signs[level]} ${title} - dlock`;
}

/** A verb, because a node that follows may be called "leader". */
function duty(node) {
    const verb = { leader: 'leads', voter: 'votes', learner: node.guest ? 'guest' : 'learns' }[node.role];
    return node.witness ? `${verb}, witness` : verb;
}

/** "follower-1 on web2" */
function nodeLabel(name) {
    const node = cluster.nodes.find((each) => each.name === name);
    const host = node?.host_name ?? node?.host;
    return host && host !== name ? `${name} on ${host}` : name;
}

function nodeRow(node) {
    const name = element('th', foreign(node.name));
    name.scope = 'row';
    const places = new Set([node.host_name, node.host].filter((place) => place && place !== node.name));
    if (places.size)
        name.append(element('span.small', foreign([...places].join(', '))));
    return keyed(node.name, element('tr', name, element('td', duty(node)), element(`td.state.${node.state === 'connected' ? 'good' : 'bad'}`, node.state),
        element('td.number', node.behind === null ? '\u2013' : count(node.behind))));
}

/** The leader first, then who votes, then who is missing. */
function rank(node) {
    return { leader: 0, voter: 1, learner: 2 }[node.role] * 2 + (node.state === 'connected');
}

function showNodes() {
    if (!cluster)
        return;
    const nodes = [...cluster.nodes].sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
    const more = by('all-nodes');
    show(by('nodes').querySelector('tbody'), ...nodes.slice(0, allNodes ? nodes.length : NODES_SHOWN).map(nodeRow));
    more.hidden = nodes.length <= NODES_SHOWN;
    show(more, allNodes ? 'Show fewer nodes' : `Show all ${nodes.length} nodes`);
    show(by('nodes-note'), nodes.some((node) => node.behind !== null) ? 'Behind: entries of the log that a node lacks.'
        : 'How far the nodes are behind is known to the leader only, and another node answers here.');
}

function showFooter() {
    if (cluster)
        show(by('footer'), `dlock ${cluster.version}. ${nodeLabel(cluster.node)} answers for the cluster ${cluster.cluster}.`);
}

by('all-nodes').addEventListener('click', () => {
    allNodes = !allNodes;
    changed();
});
