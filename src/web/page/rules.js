// rules.js - who may acquire which locks. The card is hidden while there is no rule.

/** @type {Api.Rules['rules']} */
let rules = [];

const rulesLoad = new Repeated(async (signal) => {
    ({ rules } = await ask('v1/rules', {}, signal));
}, 5 * SECOND);

/** @type {(rule: Api.Rules['rules'][number]) => HTMLElement} */
function ruleRow({ locks, who, set_by: setBy, set_wall_ms: since }) {
    const author = Object.assign(element('td', foreign(setBy)), { title: `since ${clock(since)}` });
    return keyed(locks, element('tr', rowTitle(foreign(locks)), element('td', foreign(who.join(', '))), author));
}

function showRules() {
    by('rules').hidden = !rules.length;
    by('rules').querySelector('p').hidden = rules.some(({ locks }) => locks === '*');
    show(by('rules').querySelector('tbody'), ...rules.map(ruleRow));
}
