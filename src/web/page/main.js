// main.js - when the page asks, and when it changes.

/** The shortest time between two redraws. */
const PACE = 250;
const HIDDEN_PACE = 10 * SECOND;

let planned = 0;
let shown = 0;

function isQuiet() {
    return quietTime() > 2 * SECOND && !isStale();
}

/** A quiet page waits for the other answers, and draws them together. */
function changed() {
    planned ||= setTimeout(render, isQuiet() ? PACE : Math.max(0, shown + PACE - Date.now()));
}

function render() {
    clearTimeout(planned);
    planned = 0;
    shown = Date.now();
    keepingFocus(() => {
        for (const part of [showVerdict, showAge, showJobs, showNodes, showRules, showServices, showBlocked, showLocks, showTimes, showChanges, showFooter])
            part();
        if (by('lock').open)
            showOpened();
    });
}

/** Whoever looks at the page again sees the present first. */
function wake() {
    if (document.hidden) {
        Repeated.all.forEach((each) => each.stop());
        deafen();
        return;
    }
    stir();
    for (const each of [problemsLoad, clusterLoad, jobsLoad, servicesLoad, serviceEventsLoad, rulesLoad, locksLoad, blockedLoad, timesLoad])
        each.now();
    listen();
    openLock();
}

document.addEventListener('visibilitychange', wake);
window.addEventListener('resize', render);
for (const input of ['pointerdown', 'keydown'])
    document.addEventListener(input, stir);
// The times of an open lock run on, also on a quiet page.
setInterval(() => document.hidden || (isQuiet() && !by('lock').open) || changed(), SECOND);
// The tab of a hidden page is still seen.
setInterval(() => document.hidden && problemsLoad.now().then(() => document.hidden && problemsLoad.stop()), HIDDEN_PACE);
takeSearchFromAddress();
wake();
